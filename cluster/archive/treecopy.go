package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
)

// plant stores a tree whose chunks have been received.
func (ts *treeStore) plant(data []byte) error {
	entries, err := store.DecodeListing(data)
	if err != nil {
		return err
	}
	pins := ts.store.Pin()
	defer pins.Release()
	for _, e := range entries {
		if e.Link != "" {
			continue
		}
		if err := whole(ts.store, e.Content, pins); err != nil {
			return fmt.Errorf("store %s: %w", e.Path, err)
		}
	}
	_, err = ts.keepTree(data)
	return err
}

// repairTrees sends one machine the trees that it should have but lacks.
func (ts *treeStore) repairTrees(ctx context.Context, node string, present []string) error {
	trees, err := ts.list()
	if err != nil || len(trees) == 0 {
		return err
	}
	q := question{Ask: askHas}
	needed := func(Digest) bool { return true }
	if ts.code != nil {
		code, _ := ts.code()
		needed = func(d Digest) bool { return code[d] } // peers may have evicted the rest
	}
	for _, d := range trees {
		if needed(d) && slices.Contains(keepers(d.String(), "", present, ts.topo.copies), node) {
			q.Digests = append(q.Digests, d)
		}
	}
	if len(q.Digests) == 0 {
		return nil
	}
	has, err := ts.topo.peers.ask(ctx, node, q)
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

func (ts *treeStore) passTree(ctx context.Context, d Digest, node string) error {
	data, err := ts.readTree(d)
	if err != nil {
		return fmt.Errorf("copy a tree: %w", err)
	}
	entries, err := store.DecodeListing(data)
	if err != nil {
		return fmt.Errorf("copy tree %s: %w", d, err)
	}
	return ts.transport.send(ctx, node, func(s *sender) error { return s.tree(ctx, d, data, entries) })
}

// tree sends the content of a tree, and then its listing.
func (s *sender) tree(ctx context.Context, d Digest, data []byte, entries []store.Entry) (err error) {
	for _, e := range entries {
		if e.Link != "" {
			continue
		}
		if err := s.stored(ctx, e.Content); err != nil {
			return fmt.Errorf("copy tree %s: %w", d, err)
		}
	}
	_, err = s.link.ask(question{Ask: askPlant}, data)
	return err
}

// Spread implements Archive.Spread.
func (ts *treeStore) Spread(ctx context.Context, d Digest) error {
	return ts.topo.withOther(ctx, d, nil, ts.passTree)
}

// fetchTree fetches a tree from any machine that has it.
func (ts *treeStore) fetchTree(ctx context.Context, d Digest) error {
	return ts.topo.withOther(ctx, d, fmt.Errorf("open tree %s: no reachable machine has it: %w", d, fs.ErrNotExist), ts.fetchTreeFrom)
}

// withOther calls do for a tree on the other reachable machines until one succeeds, starting with
// those that should have the tree. It returns none if there is no such machine.
func (tp *topology) withOther(ctx context.Context, d Digest, none error, do func(ctx context.Context, d Digest, node string) error) error {
	if tp.cluster == nil {
		return none
	}
	_, awake := tp.presence.now()
	errs := []error{none}
	for _, node := range rank(d.String(), awake) {
		if node == tp.self {
			continue
		}
		err := do(ctx, d, node)
		if err == nil || ctx.Err() != nil {
			return err
		}
		if none == nil || !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

func (ts *treeStore) fetchTreeFrom(ctx context.Context, d Digest, node string) error {
	pins := ts.store.Pin()
	defer pins.Release()
	return ts.topo.peers.with(ctx, node, func(l *link) error {
		data, err := l.askData(question{Ask: askTree, Digests: []Digest{d}}, frameData)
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
		var small []Digest // files and lists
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
			parts, err := ts.store.Parts(e.Content)
			if err != nil {
				return err
			}
			if err := ts.fetchChunks(ctx, l, store.Digests(parts), pins); err != nil {
				return err
			}
		}
		_, err = ts.keepTree(data)
		return err
	})
}

// fetchChunks fetches the chunks that are missing locally.
func (ts *treeStore) fetchChunks(ctx context.Context, l *link, digests []Digest, pins *store.Pins) error {
	lacks, err := ts.store.Lacks(digests, pins)
	if err != nil {
		return err
	}
	var want []Digest
	for i, d := range digests {
		if lacks[i] && !slices.Contains(want[max(0, len(want)-batch):], d) {
			want = append(want, d)
		}
	}
	for part := range slices.Chunk(want, batch) {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := l.put(question{Ask: askChunks, Digests: part}); err != nil {
			return err
		}
		for range part {
			if err := ts.takeChunks(l, pins); err != nil {
				return err
			}
			Progress(ctx, 0)
		}
		if _, err := l.expect(frameAnswer, nil); err != nil {
			return err
		}
	}
	return nil
}

// takeChunks reads one frame of chunks, verifies them and stores them.
func (ts *treeStore) takeChunks(l *link, pins *store.Pins) error {
	data, err := l.expect(frameChunks, nil)
	if err != nil {
		return err
	}
	chunks, err := decodeChunks(data)
	if err != nil {
		return err
	}
	for _, c := range chunks {
		if _, err := ts.store.Check(c, nil); err != nil {
			return err
		}
	}
	return ts.store.Put(pins, chunks...)
}
