package inputs

import (
	"context"
	"errors"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/cluster/archive/treesync"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// localize answers a request for a tree on this machine's own disks. Runs use the original until
// the copy is complete, and also if it fails. After an error, the request still stands.
func (f *fetcher) localize(ctx context.Context, id trees.ID, t *fsm.Tree) error {
	var reason message.Message
	if info, _ := f.cache.Info(id); localdata.Shared(info.Original) {
		err := f.copyOriginal(ctx, id, info.Original)
		switch {
		case err == nil:
		case ctx.Err() != nil || f.originals.isOutage(ctx, info, err):
			return err
		case errors.Is(err, trees.ErrChanged):
			reason = message.New("cache.dataset_source_failed", "node", f.name(), "reason", sourceFailure(err), "user", t.Owner, "dataset", t.Lineage)
			defer f.originals.startCheck(id, false)
		default:
			reason = f.fetchFailure(t, err)
		}
	}
	if info, _ := f.cache.Info(id); !info.Complete() {
		return nil // the loop reports the loss
	}
	c := f.completion(id)
	c.Final = true
	c.Reason = reason
	_, err := f.persist(ctx, f.self, c)
	return err
}

// copyOriginal copies a tree from its original in dir.
func (f *fetcher) copyOriginal(ctx context.Context, id trees.ID, dir string) error {
	began := time.Now()
	defer func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.localizing, id)
	}()
	return f.watch.run(ctx, dir, stallTime, func(ctx context.Context, alive func()) error {
		return f.cache.CopyOriginal(ctx, id, advancing(alive, func(p trees.Progress) {
			f.mu.Lock()
			defer f.mu.Unlock()
			if ctx.Err() == nil {
				rate := int64(float64(p.Bytes) / time.Since(began).Seconds())
				f.localizing[id] = treesync.Progress{Done: p.Bytes, Total: p.TotalBytes, Rate: rate}
			}
		}))
	})
}

// progress returns how far a tree has been copied, and whether that is in progress.
func (f *fetcher) progress(id trees.ID) (treesync.Progress, bool) {
	f.mu.Lock()
	p, active := f.localizing[id]
	f.mu.Unlock()
	if active {
		return p, true
	}
	return f.sync.Progress(id)
}
