package code

import (
	"context"
	"fmt"
	"io/fs"
	"slices"

	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/archive/internal/transfer"
)

// Plant stores a tree whose chunks have been received.
func (ts *Trees) Plant(data []byte) error {
	entries, err := store.DecodeListing(data)
	if err != nil {
		return err
	}
	pins := ts.Store.Pin()
	defer pins.Release()
	for _, e := range entries {
		if !ts.Store.Has(e.Content, pins) {
			return fmt.Errorf("store %s: %w", e.Path, store.ErrMissing)
		}
	}
	_, err = ts.keepTree(data, pins)
	return err
}

// Repair sends one machine the trees that it should have but lacks.
func (ts *Trees) Repair(ctx context.Context, node string, present []string) error {
	trees, err := ts.List()
	if err != nil || len(trees) == 0 {
		return err
	}
	q := peer.Request{Ask: peer.AskHas}
	copies := min(ts.Topo.Copies(), len(present))
	needed := func(store.Digest) bool { return true }
	if ts.Needed != nil {
		code, _ := ts.Needed()
		needed = func(d store.Digest) bool { return code[d] } // peers may have evicted the rest
	}
	for _, d := range trees {
		if needed(d) && slices.Contains(peer.Rank(d.String(), present)[:copies], node) {
			q.Digests = append(q.Digests, d)
		}
	}
	if len(q.Digests) == 0 {
		return nil
	}
	has, err := ts.Topo.Pool.Ask(ctx, node, q)
	if err != nil {
		return err
	}
	for i, d := range q.Digests {
		if i < len(has.Has) && !has.Has[i] {
			if err := ts.passTree(ctx, d, node); err != nil {
				return err
			}
		}
	}
	return nil
}

func (ts *Trees) passTree(ctx context.Context, d store.Digest, node string) error {
	data, err := ts.ReadTree(d)
	if err != nil {
		return fmt.Errorf("copy a tree: %w", err)
	}
	entries, err := store.DecodeListing(data)
	if err != nil {
		return fmt.Errorf("copy tree %s: %w", d, err)
	}
	return ts.Transport.Send(ctx, node, func(s *transfer.Sender) error {
		_, err := s.Contents(ctx, ts.Store, store.Contents(entries))
		if err == nil { // it is refused if any content is missing
			_, err = s.Link.Ask(peer.Request{Ask: peer.AskPlant}, data)
		}
		return err
	})
}

// OnlyHere returns the needed trees that none of the other machines in safe has. With recheck, it
// relies on no earlier response.
func (ts *Trees) OnlyHere(ctx context.Context, safe map[string]bool, recheck bool) ([]store.Digest, error) {
	only, err := ts.List()
	copied := func(d store.Digest) bool {
		node, seen := ts.elsewhere.Load(d)
		return seen && safe[node.(string)]
	}
	if recheck {
		ts.elsewhere.Clear()
	}
	for node := range safe {
		only = slices.DeleteFunc(only, copied)
		if node == ts.Topo.Self || len(only) == 0 {
			continue
		}
		reply, _ := ts.Topo.Pool.Ask(ctx, node, peer.Request{Ask: peer.AskHas, Digests: only}) // no response is no copy
		for i, has := range reply.Has[:min(len(reply.Has), len(only))] {
			if has {
				ts.elsewhere.Store(only[i], node)
			}
		}
	}
	only = slices.DeleteFunc(only, copied)
	if len(only) > 0 && ts.Needed != nil {
		needed, _ := ts.Needed()
		only = slices.DeleteFunc(only, func(d store.Digest) bool { return !needed[d] })
	}
	return only, err
}

// SendTo copies a tree to one of some machines.
func (ts *Trees) SendTo(ctx context.Context, d store.Digest, nodes map[string]bool) error {
	return ts.Topo.WithOther(ctx, d, nil, func(ctx context.Context, d store.Digest, node string) error {
		if !nodes[node] {
			return peer.ErrAway
		}
		return ts.passTree(ctx, d, node)
	})
}

// Spread implements Archive.Spread.
func (ts *Trees) Spread(ctx context.Context, d store.Digest) error {
	return ts.Topo.WithOther(ctx, d, nil, ts.passTree)
}

// fetchTree fetches a tree from any machine that has it.
func (ts *Trees) fetchTree(ctx context.Context, d store.Digest) error {
	return ts.Topo.WithOther(ctx, d, fmt.Errorf("open tree %s: no reachable machine has it: %w", d, fs.ErrNotExist), ts.fetchTreeFrom)
}

func (ts *Trees) fetchTreeFrom(ctx context.Context, d store.Digest, node string) error {
	pins := ts.Store.Pin()
	defer pins.Release()
	return ts.Topo.Pool.With(ctx, node, func(l *peer.Link) error {
		data, err := l.AskData(peer.Request{Ask: peer.AskTree, Digests: []store.Digest{d}}, peer.FrameData)
		if err != nil {
			return err
		}
		if store.Sum(data) != d {
			return fmt.Errorf("receive from node %s: tree %s: %w", node, d, store.ErrDamaged)
		}
		entries, err := store.DecodeListing(data)
		if err != nil {
			return err
		}
		var small []store.Digest // files and lists
		for _, e := range entries {
			if e.Link == "" && e.Content.Size > 0 {
				small = append(small, e.Content.Digest)
			}
		}
		if err := ts.fetchChunks(ctx, l, small, pins); err != nil {
			return err
		}
		for _, e := range entries {
			if !e.Content.List {
				continue
			}
			parts, err := ts.Store.Parts(e.Content)
			if err != nil {
				return err
			}
			if err := ts.fetchChunks(ctx, l, store.Digests(parts), pins); err != nil {
				return err
			}
		}
		_, err = ts.keepTree(data, pins)
		return err
	})
}

// fetchChunks fetches the chunks that are missing locally.
func (ts *Trees) fetchChunks(ctx context.Context, l *peer.Link, digests []store.Digest, pins *store.Pins) error {
	lacks, err := ts.Store.Lacks(digests, pins)
	var q peer.Request
	for i := range lacks {
		if lacks[i] {
			q.Digests = append(q.Digests, digests[i])
		}
	}
	if len(q.Digests) == 0 {
		return err
	}
	return ts.Transport.Fetch(ctx, l, q, func(_ int, c store.Chunk, _ []byte) error { return ts.Store.Put(pins, c) })
}
