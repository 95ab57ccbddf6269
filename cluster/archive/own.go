package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
)

// ownRun is a run of this machine whose files are being copied.
type ownRun struct {
	run   runs.Ref
	added time.Time
	// looked is the round in which it was looked at last; only mirror uses it, as ending.
	looked int
	ending bool        // it was looked at after its end
	busy   atomic.Bool // it is being brought to others
	fed    atomic.Bool // it has had a growing file that was not empty

	watched bool                   // only watch uses it
	point   atomic.Pointer[record] // the newest restore point while the job runs
	noRoom  atomic.Bool            // the last restore point could not be stored
	saved   atomic.Pointer[Saved]  // the job's checkpoints; nil until its watcher has looked

	mu     sync.Mutex
	tree   *tree // as it was found last
	walked time.Time
	cost   time.Duration        // of the last walk
	doubt  bool                 // what was published is not what lies there
	done   map[string]uint64    // what each other machine has, as a hash of what it should have
	later  map[string]time.Time // who is not tried again before

	pointSent map[string]pointSent
}

// A file that was not written to for this long is taken for whole, until it is written to again.
const settled = 2 * time.Second

// young says whether a run has only just begun. Its files are not copied yet: if it is a short one, all goes at once when it ends.
func (o *ownRun) young(patience time.Duration) bool { return time.Since(o.added) < patience/youngShare }

// youngShare of Options.Patience is 2 s.
const youngShare = 900

// grows says whether a file is one that is appended to, by its name.
func grows(name string) bool {
	return name == runs.Output || name == runs.OutputTimes || slices.Contains([]string{".jsonl", ".csv", ".log", ".txt", ".out"}, path.Ext(name)) || strings.Contains(path.Base(name), ".tfevents.")
}

// look walks over the run's files, unless that was done lately: at most a twentieth of the time is spent walking.
func (o *ownRun) look(ctx context.Context, files *runFiles, now bool) (*tree, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !now && o.tree != nil && time.Since(o.walked) < max(lookEvery, 20*o.cost) {
		return o.tree, nil
	}
	begun := time.Now()
	t, err := files.findOwn(ctx, o.run)
	o.walked, o.cost = time.Now(), time.Since(begun)
	if err != nil {
		return nil, err
	}
	t.published = files.published(o.run, t)
	o.tree = t
	return t, nil
}

// wish is one file that others should have.
type wish struct {
	found
	order int
	stamp uint64
}

// The order in which files go.
const (
	orderSmall     = -1 // whatever is small, manifests too
	orderPublished = 0  // the newest published checkpoint, under the names by which it stays what it was
	orderNamed     = 1  // the same under the names that the job gave it: all of them together, or none
	orderRest      = 2
)

// wishes gives the files that others should have now, in the order in which they go.
func wishes(t *tree, over bool) []wish {
	const small = 1 << 20
	list := make([]wish, 0, len(t.files))
	named := t.named()
	for _, f := range t.files {
		w := wish{f, orderRest, f.id.hash()}
		is, published := named[f.path]
		if published || strings.HasPrefix(f.path, runs.Records+"/"+keptMark) {
			w.stamp = f.id.hashAnyName()
		}
		switch {
		case over:
			if f.id.size <= small {
				w.order = orderSmall
			}
		case grows(f.path) || time.Unix(f.id.mtime.Unix()).Equal(fsm.CodeTime()):
			continue // shipped code is kept as a tree; what is left of it in the end is a result
		case published && is == orderNone:
			continue // an older checkpoint, or one that is not published yet and whose name an older one has in the copies
		case published:
			w.order = is
		case strings.HasPrefix(f.path, runs.Records+"/"):
			w.order = orderSmall
		case time.Since(time.Unix(f.id.mtime.Unix())) < settled:
			continue
		case f.id.size <= small:
			w.order = orderSmall
		}
		list = append(list, w)
	}
	slices.SortStableFunc(list, func(a, b wish) int {
		return cmp.Or(cmp.Compare(a.order, b.order), cmp.Compare(b.id.mtime.Nano(), a.id.mtime.Nano()))
	})
	return list
}

// orderNone is of what does not go now.
const orderNone = -2

// named says of the files of published checkpoints when they go, by path.
func (t *tree) named() map[string]int {
	all := map[string]int{}
	newest := true
	for _, m := range t.published {
		for _, f := range m.Files {
			if m.kept {
				all[m.file(f.Path)] = orderNone
				if newest {
					all[m.file(f.Path)] = orderPublished
				}
			}
			if _, known := all[f.Path]; known {
				continue // a newer one has this name
			}
			there, _ := t.file(f.Path)
			same, _ := t.file(m.file(f.Path))
			switch {
			case !m.whole || there.id.hashAnyName() != same.id.hashAnyName():
				all[f.Path] = orderNone
			case newest:
				all[f.Path] = orderNamed
			default:
				all[f.Path] = orderRest
			}
		}
		newest = newest && !m.whole
	}
	return all
}

func hashOf(list []wish, over bool) uint64 {
	h := uint64(14695981039346656037)
	for _, w := range list {
		h = (h ^ w.stamp) * 1099511628211
	}
	if over {
		h++
	}
	return h | 1
}

// bring sees to it that one other machine has what it should have of a run. It says whether there was anything to do.
func (rp *replicator) bring(ctx context.Context, o *ownRun, node string, over bool) (bool, error) {
	t, err := o.look(ctx, rp.files, over)
	if errors.Is(err, fs.ErrNotExist) || err == nil && t.partly {
		o.mu.Lock()
		defer o.mu.Unlock()
		if over {
			o.done[node] = 1
		}
		return false, nil // nothing was written yet; or it is lost here, and is not taken from others
	}
	if err != nil {
		return false, err
	}
	list := wishes(t, over)
	want := hashOf(list, over) ^ t.shape.hash()
	if o.noRoom.Load() {
		want ^= 2
	}
	o.mu.Lock()
	has, later, doubt := o.done[node], o.later[node], o.doubt
	o.mu.Unlock()
	if has == want || time.Now().Before(later) {
		return false, nil
	}
	var known []store.Entry
	if !doubt {
		known = append(o.point.Load().contentOf(list), t.content()...)
	}
	err = rp.transport.send(ctx, node, func(s *sender) error { return rp.bringAll(ctx, s, o, t, list, known, over) })
	o.mu.Lock()
	defer o.mu.Unlock()
	if errors.Is(err, store.ErrDamaged) { // a file is not what it was, though nobody has written to it: read all anew
		o.doubt, err = true, errors.Join(err, os.Remove(filepath.Join(rp.catalog.runDir(o.run), "record")))
	}
	switch {
	case err == nil:
		o.done[node] = want
	case errors.Is(err, runs.ErrChanged):
		err = nil // it goes with the next look
		o.later[node] = time.Now().Add(settled)
	case errors.Is(err, errFull):
		o.later[node] = time.Now().Add(rp.patience / 30)
	default:
		o.later[node] = time.Now().Add(retryAfter)
	}
	return true, err
}

// bringAll sends files, of which some are known already, and commits what has arrived every now and then, so that a checkpoint counts before the next file is sent.
func (rp *replicator) bringAll(ctx context.Context, s *sender, o *ownRun, t *tree, list []wish, known []store.Entry, over bool) error {
	run := o.run
	theirs, err := s.begin(run)
	if err != nil {
		return err
	}
	own, err := rp.catalog.recordOf(run)
	if err != nil {
		return err
	}
	own.put(known...)
	if over && !s.noTails {
		s.link.patience = time.Hour // a log may have very many bytes
		if _, err := s.link.ask(question{Ask: askSettle}); err != nil {
			return err
		}
	}
	there := make(map[string]bool, len(t.files))
	for _, f := range t.files {
		there[f.path] = true
	}
	old := own.Ended // what is removed from an old run is not removed elsewhere
	theirs.Omitted, own.Omitted = t.omitted, t.omitted
	var changed []store.Entry
	if theirs.NoRoom = o.noRoom.Load(); !old || theirs.Shape.Dirs == nil {
		theirs.Shape = t.shape
	}
	if over && theirs.Verdict == nil {
		if err := rp.bringVerdict(ctx, s, t, theirs); err != nil {
			return err
		}
	}
	commit := func(last, end bool) error {
		own.put(changed...)
		theirs.put(changed...)
		changed = nil
		if !old {
			spare := theirs.spare(t.published)
			theirs.keep(func(p string) bool {
				return there[p] || strings.HasPrefix(p, previousPrefix) || spare[p] && (!end || !over)
			})
			own.keep(func(p string) bool { return there[p] })
		}
		own.Rev = max(time.Now().UnixNano(), own.Rev+1, theirs.Rev+1)
		theirs.Rev = own.Rev
		theirs.Ended, own.Ended = end && over, own.Ended || end && over
		if err := rp.catalog.writeRecord(own); err != nil {
			return err
		}
		return s.commit(theirs, last)
	}
	if i := slices.IndexFunc(t.published, func(m manifest) bool { return m.whole }); i >= 0 && t.published[i].kept {
		done, err := rp.files.keepStill(run, &t.published[i])
		if err != nil {
			return errors.Join(runs.ErrChanged, err) // a newer one has come, and it is removed just now
		}
		defer done()
	}
	sent, skipped, torn := int64(0), error(nil), false
	for i, w := range list {
		if torn && w.order == orderNamed {
			continue // else parts of two checkpoints would have the names of one
		}
		if e, ok := theirs.entry(w.path); ok && e.Stamp == w.stamp {
			if mine, ok := own.entry(w.path); !ok || mine.Stamp != w.stamp {
				changed = append(changed, e) // this machine's own record was lost
			}
		} else {
			e, err := s.file(ctx, rp.files, run, own, w)
			if errors.Is(err, runs.ErrChanged) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, runs.ErrNotRegular) {
				skipped = runs.ErrChanged
				if w.order == orderNamed {
					changed, torn = nil, true
				}
				continue
			}
			if err != nil {
				return fmt.Errorf("copy %s of experiment %d: %w", w.path, run.Experiment, err)
			}
			changed = append(changed, e)
		}
		if i+1 == len(list) {
			break // the last commit follows
		}
		last := list[i+1].order != w.order
		if len(changed) > 0 && (last || w.order != orderNamed && (s.sent-sent >= commitEvery || w.order == orderPublished)) {
			sent = s.sent
			if err := commit(false, false); err != nil {
				return err
			}
		}
	}
	return errors.Join(commit(true, skipped == nil), skipped)
}

const (
	// commitEvery is how many bytes are sent before those count that have arrived.
	commitEvery = 64 << 20
	lookEvery   = time.Second / 2
	retryAfter  = 5 * time.Second
)

// begin takes the run on the other machine and gives what that has of it.
func (s *sender) begin(run runs.Ref) (*record, error) {
	has, err := s.link.ask(question{Ask: askBegin, Run: run})
	if err != nil {
		return nil, err
	}
	if s.noTails = has.NoTails; has.Rev == 0 {
		return &record{Run: run}, nil
	}
	data, err := s.link.askData(question{Ask: askRecord, Run: run}, frameData)
	if err != nil {
		return nil, err
	}
	return decodeRecord(data)
}

// commit replaces the other machine's record. last says that the transfer ends with it.
func (s *sender) commit(r *record, last bool) error {
	data, err := r.encode()
	if err != nil {
		return err
	}
	done, err := s.link.ask(question{Ask: askCommit, Last: last}, data)
	s.released = done.Released
	return err
}

// file sends one file of a run of this machine. It is read once; for a second machine only what that lacks is read again.
func (s *sender) file(ctx context.Context, files *runFiles, run runs.Ref, own *record, w wish) (store.Entry, error) {
	f, err := files.openOwn(run, w.path)
	if err != nil {
		return store.Entry{}, err
	}
	defer f.Close()
	open, ok := f.Content.(section)
	if !ok {
		return store.Entry{}, fmt.Errorf("read %s: %w", w.path, runs.ErrNotRegular)
	}
	same := func() error {
		info, err := open.file.Stat()
		if err != nil || !w.id.Holds(StampOf(info)) {
			return errors.Join(fmt.Errorf("read %s: %w", w.path, runs.ErrChanged), err)
		}
		return nil
	}
	if err := same(); err != nil {
		return store.Entry{}, err
	}
	e := store.Entry{Path: w.path, Mode: w.mode, Modified: f.Modified, Stamp: w.stamp}
	if mine, ok := own.same(w); ok {
		if err := s.again(ctx, mine.Content, open); !errors.Is(err, store.ErrMissing) && !errors.Is(err, store.ErrDamaged) {
			e.Content = mine.Content
			return e, err
		}
	}
	if e.Content, err = s.stream(ctx, open); err != nil {
		return store.Entry{}, err
	}
	return e, same()
}
