package archive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// feedEvery is how often growing files are looked at; what was written since is on the other machines then.
const feedEvery = time.Second / 4

// feed sends what is added to growing files, to each machine by itself, so that a slow one holds up nobody.
func (rp *replicator) feed(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	var mu sync.Mutex
	fed := map[string]bool{}
	g.Go(func() error {
		return rp.whileBusy(ctx, feedEvery, func() bool {
			hungry, busy := rp.hungry(ctx)
			for node := range hungry {
				mu.Lock()
				if !fed[node] {
					fed[node] = true
					g.Go(func() error {
						err := rp.topo.peers.with(ctx, node, func(l *link) error { return rp.feedOne(ctx, node, l) })
						if err != nil && ctx.Err() == nil {
							rp.logger.Info("could not replicate growing files; will retry", "to", node, "error", err)
							_ = backoff.Sleep(ctx, retryAfter)
						}
						mu.Lock()
						defer mu.Unlock()
						delete(fed, node)
						return nil
					})
				}
				mu.Unlock()
			}
			return busy
		})
	})
	return g.Wait()
}

// hungry gives the machines that should have copies of the growing files here, with their runs, and says whether anything runs.
func (rp *replicator) hungry(ctx context.Context) (nodes map[string][]*ownRun, busy bool) {
	running := rp.takeUp()
	list := slices.DeleteFunc(rp.ownRuns(func(o *ownRun) bool { return running[keyOf(o.run)] && !o.young(rp.patience) }), func(o *ownRun) bool {
		t, err := o.look(ctx, rp.files, false)
		return err != nil || !slices.ContainsFunc(t.files, func(f found) bool { return grows(f.path) && f.id.size > 0 }) && !o.fed.Load()
	})
	if len(list) == 0 {
		return nil, len(running) > 0
	}
	present, awake := rp.topo.presence.now()
	nodes = map[string][]*ownRun{}
	for _, o := range list {
		o.fed.Store(true)
		for _, node := range keepers(keyOf(o.run), rp.topo.self, present, rp.topo.copies) {
			if slices.Contains(awake, node) {
				nodes[node] = append(nodes[node], o)
			}
		}
	}
	return nodes, true
}

// fedFile is how much of a growing file another machine has.
type fedFile struct {
	mark
	id Stamp
}

// feedOne sends what grows to one machine until nothing does.
func (rp *replicator) feedOne(ctx context.Context, node string, l *link) error {
	has := map[string]map[string]fedFile{} // by run, by path
	asked := time.Now()
	for ctx.Err() == nil {
		if time.Since(asked) > rp.patience/60 { // it may have been started again, and have lost what does not grow just now
			clear(has)
			asked = time.Now()
		}
		hungry, _ := rp.hungry(ctx)
		list := hungry[node]
		if len(list) == 0 {
			return nil
		}
		for _, o := range list {
			key := keyOf(o.run)
			if has[key] == nil {
				there, err := l.ask(question{Ask: askTails, Run: o.run})
				if err != nil {
					return err
				}
				has[key] = map[string]fedFile{}
				for path, m := range there.Tails {
					has[key][path] = fedFile{mark: m}
				}
			}
			if err := rp.feedRun(ctx, l, o, has[key]); err != nil {
				return err
			}
		}
		_ = backoff.Sleep(ctx, feedEvery)
	}
	return nil
}

func (rp *replicator) feedRun(ctx context.Context, l *link, o *ownRun, has map[string]fedFile) error {
	t, err := o.look(ctx, rp.files, false)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // it has written nothing yet
	}
	if err != nil {
		return err
	}
	sent := false
	for _, f := range t.files {
		if !grows(f.path) || has[f.path].id == f.id {
			continue
		}
		now, err := rp.feedFile(ctx, l, o.run, f.path, has[f.path])
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, runs.ErrNotRegular) || errors.Is(err, runs.ErrChanged) {
			continue // it goes with the next look, if it is there then
		}
		if err != nil {
			return err
		}
		now.id = f.id
		has[f.path], sent = now, true
	}
	if !sent {
		return nil
	}
	_, err = l.ask(question{Ask: askTailed})
	return err
}

// feedFile sends what a file has more than the other machine, or all of it if it is another file now.
func (rp *replicator) feedFile(ctx context.Context, l *link, run runs.Ref, path string, has fedFile) (fedFile, error) {
	r, err := rp.files.openOwn(run, path)
	if err != nil {
		return has, err
	}
	defer r.Close()
	from := int64(0)
	if has.Size > 0 && has.Size <= r.Size {
		m, err := markOf(r, has.Size)
		if err != nil {
			return has, err
		}
		if m == has.mark {
			from = has.Size
		}
	}
	if from == 0 && r.Size == 0 && has.mark == (mark{}) {
		return has, nil
	}
	buf := make([]byte, min(maxRead, r.Size-from))
	for first := true; first && from == 0 || from < r.Size; first = false {
		n, err := r.ReadAt(buf[:min(int64(len(buf)), r.Size-from)], from)
		if err != nil && !errors.Is(err, io.EOF) {
			return has, fmt.Errorf("read %s: %w", path, err)
		}
		if n == 0 && r.Size > 0 {
			return has, fmt.Errorf("read %s: %w", path, runs.ErrChanged)
		}
		head, err := json.Marshal(question{Run: run, Path: path, From: from})
		if err != nil {
			return has, fmt.Errorf("copy %s: %w", path, err)
		}
		if err := rp.transport.limit.Wait(ctx, n); err != nil {
			return has, err
		}
		if err := l.write(frameTail, append(head, '\n'), buf[:n]); err != nil {
			return has, err
		}
		from += int64(n)
	}
	has.mark, err = markOf(r, from)
	return has, err
}
