package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
)

// plant keeps a tree whose chunks were sent.
func (a *Archive) plant(data []byte) error {
	entries, err := store.DecodeListing(data)
	if err != nil {
		return err
	}
	pins := a.store.Pin()
	defer pins.Release()
	for _, e := range entries {
		if e.Link != "" {
			continue
		}
		if err := a.whole(e.Content, pins); err != nil {
			return fmt.Errorf("keep %s: %w", e.Path, err)
		}
	}
	_, err = a.keepTree(data)
	return err
}

// repairTrees brings one machine the trees that it should have and lacks.
func (a *Archive) repairTrees(ctx context.Context, node string, present []string) error {
	trees, err := a.trees()
	if err != nil || len(trees) == 0 {
		return err
	}
	q := question{Ask: askHas}
	needed := func(Digest) bool { return true }
	if a.o.Code != nil {
		code := a.o.Code()
		needed = func(d Digest) bool { return code[d] } // others may have given up the rest
	}
	for _, d := range trees {
		if needed(d) && slices.Contains(keepers(d.String(), "", present, a.o.Copies), node) {
			q.Digests = append(q.Digests, d)
		}
	}
	if len(q.Digests) == 0 {
		return nil
	}
	has, err := a.peers.ask(ctx, node, q)
	if err != nil {
		return err
	}
	for i, d := range q.Digests {
		if i < len(has.Has) && !has.Has[i] {
			if err := a.passTree(ctx, d, node); err != nil {
				return err
			}
		}
	}
	return nil
}

func (a *Archive) passTree(ctx context.Context, d Digest, node string) error {
	data, err := a.readTree(d)
	if err != nil {
		return fmt.Errorf("copy a tree: %w", err)
	}
	entries, err := store.DecodeListing(data)
	if err != nil {
		return fmt.Errorf("copy tree %s: %w", d, err)
	}
	return a.send(ctx, node, func(s *sender) error { return s.tree(ctx, d, data, entries) })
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

// Spread brings a tree of this machine to another one and returns when that has it durably: for what must outlive this machine from now
// on. The first of those that should have it and answer is asked first. In a cluster of one there is nothing to do.
func (a *Archive) Spread(ctx context.Context, d Digest) error {
	return a.withOther(ctx, d, nil, a.passTree)
}

// fetchTree brings a tree to this machine from whoever has it.
func (a *Archive) fetchTree(ctx context.Context, d Digest) error {
	return a.withOther(ctx, d, fmt.Errorf("open tree %s: no machine that answers has it: %w", d, fs.ErrNotExist), a.fetchTreeFrom)
}

// withOther does something about a tree with one of the other machines that answer, those first that should have it. none is the error if there is no
// such machine.
func (a *Archive) withOther(ctx context.Context, d Digest, none error, do func(ctx context.Context, d Digest, node string) error) error {
	if a.o.Cluster == nil {
		return none
	}
	_, awake := a.presence.now()
	errs := []error{none}
	for _, node := range rank(d.String(), awake) {
		if node == a.o.Self {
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

func (a *Archive) fetchTreeFrom(ctx context.Context, d Digest, node string) error {
	pins := a.store.Pin()
	defer pins.Release()
	return a.peers.with(ctx, node, func(l *link) error {
		data, err := l.askData(question{Ask: askTree, Digests: []Digest{d}}, frameData)
		if err != nil {
			return err
		}
		if store.Sum(data) != d {
			return fmt.Errorf("hear node %s: tree %s: %w", node, d, store.ErrDamaged)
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
		if err := a.fetchChunks(ctx, l, small, pins); err != nil {
			return err
		}
		for _, e := range entries {
			if !e.Content.List {
				continue
			}
			parts, err := a.store.Parts(e.Content)
			if err != nil {
				return err
			}
			if err := a.fetchChunks(ctx, l, store.Digests(parts), pins); err != nil {
				return err
			}
		}
		_, err = a.keepTree(data)
		return err
	})
}

// fetchChunks brings those chunks that are lacking here.
func (a *Archive) fetchChunks(ctx context.Context, l *link, digests []Digest, pins *store.Pins) error {
	lacks, err := a.store.Lacks(digests, pins)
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
			if err := a.takeChunks(l, pins); err != nil {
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

// takeChunks reads one frame of chunks, checks them and keeps them.
func (a *Archive) takeChunks(l *link, pins *store.Pins) error {
	data, err := l.expect(frameChunks, nil)
	if err != nil {
		return err
	}
	chunks, err := decodeChunks(data)
	if err != nil {
		return err
	}
	for _, c := range chunks {
		if _, err := a.store.Check(c, nil); err != nil {
			return err
		}
	}
	return a.store.Put(pins, chunks...)
}
