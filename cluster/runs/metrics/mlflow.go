package metrics

import (
	"context"
	"errors"
	"io/fs"
	"math"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/cluster/runs/metrics/internal/mlflow"
	"github.com/deveronica/cvlab/fsm/message"
)

// Dated is implemented by the Files of an attempt. An MLflow store outlives attempts and may be
// shipped with the code, so only the time of a value shows whether the attempt logged it.
type Dated interface {
	// Began returns a time before the attempt's first value and after those of earlier runs.
	Began() time.Time
}

// SQLite opens MLflow's databases. It is mlflowdb.Read, or nil if there are none to read.
type SQLite = mlflow.SQLite

// Limits of MLflow stores.
const (
	maxStores      = 16
	maxStoreEpochs = 1 << 20 // steps whose epoch one read remembers
	// How long one Update reads a run's stores while the run is live, and after it has ended. A
	// live read continues at the next Update.
	liveStoreTime  = 2 * time.Second
	finalStoreTime = time.Minute
)

// storeReader is the state of a source that is an MLflow store. The source's Identity is the
// version of the store in which nothing is left to read.
type storeReader struct {
	mlflow.Reader
	keys formats.KeySet
}

// lookAtStores reads what is new in the MLflow stores among files.
func (r *Run) lookAtStores(ctx context.Context, files []runs.File, now time.Time, complete bool) (changed bool, err error) {
	stores := mlflow.Stores(files)
	if len(stores) == 0 {
		return false, nil
	}
	r.mu.Lock()
	r.left += max(0, len(stores)-maxStores)
	r.mu.Unlock()
	limit := liveStoreTime
	if complete {
		limit = finalStoreTime
	}
	deadline := time.Now().Add(limit)
	for _, store := range stores[:min(len(stores), maxStores)] {
		news, failure := r.lookAtStore(ctx, deadline, store, now, complete)
		changed = changed || news
		if !errors.Is(failure, fs.ErrNotExist) {
			err = errors.Join(err, failure)
		}
	}
	return changed, err
}

func (r *Run) lookAtStore(ctx context.Context, deadline time.Time, store *mlflow.Store, now time.Time, complete bool) (bool, error) {
	old := r.sources[store.Path]
	version := store.Version()
	began := time.Now()
	isCurrent := old != nil && old.Identity == version && (!complete || old.Complete)
	isResting := old != nil && !complete && now.Before(old.rest)
	if isCurrent || isResting {
		return false, nil
	}
	limited, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	s := old
	// Live reads overlap with writes, so the final read starts over.
	if old == nil || old.mlflow == nil || complete {
		s = r.newStoreSource(store, old)
	}
	values, err := r.readStore(limited, s, store, complete)
	for errors.Is(err, mlflow.ErrRestart) {
		if s != old {
			if err := r.dropColumns(s); err != nil {
				return false, err
			}
		}
		s = r.newStoreSource(store, s)
		values, err = r.readStore(limited, s, store, complete)
	}
	late := ctx.Err() == nil && errors.Is(err, context.DeadlineExceeded)
	damage, damaged := errors.AsType[*mlflow.DamagedError](err)
	if err == nil || late || damaged {
		err = r.store(s)
	}
	if err != nil {
		return false, errors.Join(err, r.drop(s, s != old))
	}
	notes := r.storeNotes(ctx, s)
	switch {
	case complete && late:
		notes = append(notes, formats.Note{Text: message.New("mlflow.too_slow", "file", s.File, "seconds", int(finalStoreTime.Seconds()))})
	case complete && damaged:
		notes = append(notes, formats.Note{Text: message.New("mlflow.damaged", "file", s.File, "reason", message.Clip(damage.Err.Error(), 100))})
	}
	r.mu.Lock()
	s.Notes = notes
	s.Complete = complete
	s.rest = now.Add(min(10*time.Since(began), 10*liveStoreTime))
	// A write can follow a read within the resolution of file times, so a version counts as read
	// only when a further read finds nothing.
	foundNothing := values == 0 && !late && !damaged && !s.mlflow.Busy
	if complete || foundNothing {
		s.Identity = version
	}
	r.mu.Unlock()
	if s != old {
		return true, r.replace(old, s)
	}
	return values > 0, nil
}

// newStoreSource returns a source that reads a store from the start. It takes over the reader of
// the previous source, if any, which knows the names of the series.
func (r *Run) newStoreSource(store *mlflow.Store, previous *source) *source {
	s := newSource(store.Path)
	s.reader = nil
	s.mlflow = new(storeReader)
	if previous != nil && previous.mlflow != nil {
		s.mlflow.Reader = previous.mlflow.Reader
		previous.mlflow = nil
		s.mlflow.Rewind()
	} else if attempt, is := r.files.(Dated); is {
		s.mlflow.Since = attempt.Began()
	}
	return s
}

// readStore adds the new values of a store to s, and returns their number.
func (r *Run) readStore(ctx context.Context, s *source, store *mlflow.Store, complete bool) (values int, err error) {
	// Lightning and the Trainer log the epoch as a metric, before or after the others of its step.
	epochs := map[float64]float64{}
	counted := map[string]bool{}
	setEpochs := func() {
		for name, points := range s.pending {
			for i := range points {
				if epoch, known := epochs[points[i].Step]; known && !counted[name] {
					points[i].Epoch = epoch
				}
			}
		}
	}
	defer setEpochs()
	if only := r.selection; only.isPartial() {
		s.mlflow.Keep = func(run string, at time.Time) bool {
			return run == only.Tracked || (only.Tracked == "" && only.Covers(Seconds(at)))
		}
	}
	err = s.mlflow.Read(ctx, r.sqlite, r.files.Open, store, complete, func(v mlflow.Value) error {
		if !s.mlflow.keys.Allows(v.Name) {
			return nil
		}
		p := formats.Point{Step: v.Step, Epoch: math.NaN(), Wall: float64(v.Time.UnixMilli()) / 1000, Value: formats.Tidy(v.Value)}
		if v.Counted {
			counted[v.Name] = true
			p.Counter = v.Name
		} else if v.Name == "epoch" && formats.Finite(p.Value) && len(epochs) < maxStoreEpochs {
			epochs[p.Step] = p.Value
		}
		s.pending[v.Name] = append(s.pending[v.Name], p)
		values++
		s.waiting++
		if s.waiting < maxWaiting {
			return nil
		}
		setEpochs()
		return r.store(s)
	})
	return values, err
}

// storeNotes explains which values of a store are not shown.
func (r *Run) storeNotes(ctx context.Context, s *source) []formats.Note {
	notes := s.leftOut(formats.Findings{Dropped: s.mlflow.keys.Dropped + s.mlflow.Dropped})
	if bad := s.mlflow.BadLine; bad.Line > 0 {
		notes = append(notes, formats.Note{Line: bad.Line, Text: message.New("mlflow.bad_line", "file", bad.File, "line", bad.Line)})
	}
	// The values of earlier attempts are not lost: those attempts show them.
	if s.mlflow.Skipped > 0 && !r.inheritedStore(ctx, s.File) {
		notes = append(notes, formats.Note{Text: message.New("mlflow.earlier", "file", s.File, "values", s.mlflow.Skipped)})
	}
	return notes
}

// inheritedStore reports whether an earlier attempt wrote to a store.
func (r *Run) inheritedStore(ctx context.Context, store string) bool {
	if files, is := r.files.(WithInputs); is {
		for name, f := range files.Inputs(ctx) {
			if mlflow.Owner(name) == store && !f.Supplied() {
				return true
			}
		}
	}
	return false
}
