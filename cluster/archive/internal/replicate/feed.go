package replicate

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/capture"
	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/wire"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// tailPiece is how many bytes of a log one frame carries.
const tailPiece = 1 << 20

// feeder sends what running jobs append to their logs. Each keeper has its own goroutine, so that a
// slow one delays no other.
type feeder struct {
	*Reconciler
	patience time.Duration
	started  map[runs.Ref]time.Time
	updated  time.Time

	mu     sync.Mutex
	wanted map[string][]runs.Ref // by keeper
	active sync.Map              // the keepers that have a goroutine
}

// update assigns the running jobs to their keepers. It skips a job during its first 2 s, so that a
// short run is sent only once.
func (f *feeder) update(ctx context.Context, running []runs.Ref, work *sync.WaitGroup) {
	isSame := len(running) == len(f.started) && !slices.ContainsFunc(running, func(run runs.Ref) bool { return f.started[run].IsZero() })
	if isSame && time.Since(f.updated) < f.patience/1800 {
		return
	}
	f.updated = time.Now()
	started := map[runs.Ref]time.Time{}
	wanted := map[string][]runs.Ref{}
	for _, run := range running {
		started[run] = cmp.Or(f.started[run], time.Now())
		if time.Since(started[run]) >= f.patience/900 {
			for _, node := range f.Topo.PreferredPeers(run.Experiment, f.Topo.LiveCopies()) {
				wanted[node] = append(wanted[node], run)
			}
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.started = started
	f.wanted = wanted
	for node := range wanted {
		if _, active := f.active.LoadOrStore(node, true); active {
			continue
		}
		work.Go(func() {
			defer f.active.Delete(node)
			if err := f.Topo.Pool.With(ctx, node, func(l *peer.Link) error { return f.feed(ctx, l) }); err != nil && ctx.Err() == nil {
				f.Logger.Info("could not replicate growing files; will retry", "to", node, "error", err)
				_ = backoff.Sleep(ctx, 5*time.Second)
			}
		})
	}
}

// tails is how much a keeper has of the logs of one run.
type tails struct {
	marks    map[string]snapshot.Mark
	versions map[string]string // of the files when they were sent
	// unchanged counts the turns since each file was last sent.
	unchanged map[string]int
}

// rests reports whether a file is skipped in this turn. One that has not changed for a second is
// opened only once a second.
func (t *tails) rests(name string) bool {
	const second = int(time.Second / capture.LookEvery)
	t.unchanged[name]++
	return t.unchanged[name] > second && t.unchanged[name]%second != 0
}

// feed sends to one keeper. It returns from time to time, so that a keeper that has lost its tails
// is asked again.
func (f *feeder) feed(ctx context.Context, l *peer.Link) (err error) {
	begun := time.Now()
	defer func() { f.Topo.Failures.Note(ctx, l.Node, begun, err) }()
	has := map[runs.Ref]*tails{}
	for ; ctx.Err() == nil && time.Since(begun) < f.patience/60; _ = capture.Tick(ctx) {
		f.mu.Lock()
		list := f.wanted[l.Node]
		f.mu.Unlock()
		if len(list) == 0 {
			break
		}
		for _, run := range list {
			if has[run] == nil {
				there, err := l.Ask(peer.Request{Ask: peer.AskTails, Run: run})
				if err != nil {
					return err
				}
				has[run] = &tails{map[string]snapshot.Mark{}, map[string]string{}, map[string]int{}}
				maps.Copy(has[run].marks, there.Tails)
			}
			for _, name := range f.Archiver.Growing(run) {
				if name != runs.Output && has[run].rests(name) {
					continue
				}
				if err := f.feedFile(ctx, l, run, name, has[run]); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// feedFile sends what was appended to a file, or all of it if it was rewritten. A file that cannot
// be read is left for the next time.
func (f *feeder) feedFile(ctx context.Context, l *peer.Link, run runs.Ref, name string, has *tails) error {
	r, err := f.Catalog.Files.Open(run, name)
	if err != nil {
		return nil
	}
	defer r.Close()
	theirs := has.marks[name]
	from := int64(0)
	// An output stays empty if the job prints to a file, and must not seem lost with its machine.
	isNeedless := r.Size+theirs.Size == 0 && name != runs.Output
	if r.Version == has.versions[name] || isNeedless {
		return nil
	}
	if mine, err := snapshot.MarkOf(r, min(theirs.Size, r.Size)); err == nil && mine == theirs {
		from = theirs.Size
	}
	next, err := snapshot.MarkOf(r, r.Size)
	if err != nil {
		return nil
	}
	delete(has.marks, name)
	buf := make([]byte, min(tailPiece, r.Size-from))
	for more := from == 0 || from < r.Size; more; more = from < r.Size {
		piece := buf[:min(int64(len(buf)), r.Size-from)]
		if n, _ := r.ReadAt(piece, from); n < len(piece) {
			return nil
		}
		head, err := json.Marshal(peer.Request{Run: run, Path: name, From: from})
		if err != nil {
			return err
		}
		if err := wire.Wait(ctx, f.Transport.Limit, len(piece)); err != nil {
			return err
		}
		if err := l.Write(peer.FrameTail, append(head, '\n'), piece); err != nil {
			return err
		}
		from += int64(len(piece))
	}
	has.marks[name] = next
	has.versions[name] = r.Version
	delete(has.unchanged, name)
	_, err = l.Ask(peer.Request{Ask: peer.AskTailed})
	return err
}
