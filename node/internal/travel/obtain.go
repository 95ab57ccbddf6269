package travel

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/cluster/archive/treesync"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// maxFruitless is the number of consecutive fetches that may find no source among machines that
// appear to be online, before the holder fails.
const maxFruitless = 3

// errSourcesOffline makes a wanted tree wait until one of its holders returns.
var errSourcesOffline = errors.New("all machines that have the tree are offline")

// obtain gets a wanted tree, and reports that it is complete or has failed. If it returns an error,
// the tree is still wanted.
func (s *Service) obtain(ctx context.Context, id trees.ID, t *fsm.Tree) error {
	if info, _ := s.cache.Info(id); info.Copy {
		return s.announce(ctx, id)
	}
	if s.adopt(ctx, id, t) {
		return s.announce(ctx, id)
	}
	began := time.Now()
	err := s.fetch(ctx, id)
	if err == nil {
		p, _ := s.sync.Progress(id)
		s.o.Logger.InfoContext(ctx, "copied a tree", "tree", t.ID, "received", p.Received, "bytes", t.Bytes, "took", time.Since(began).Round(time.Millisecond))
		return s.announce(ctx, id)
	}
	if ctx.Err() != nil || errors.Is(err, errSourcesOffline) {
		return err
	}
	_, faulty := errors.AsType[*treesync.SourceError](err)
	if errors.Is(err, treesync.ErrNoSource) && !faulty && len(s.otherSources(id)) > 0 && !s.exhausted(id) {
		return err
	}
	s.o.Logger.WarnContext(ctx, "could not copy a tree", "tree", id, "owner", t.Owner, "kind", t.Kind, "error", err)
	if errors.Is(err, trees.ErrNoSpace) { // a partial copy would only add to the shortage
		if err := s.cache.RemoveCopy(id); err != nil {
			s.o.Logger.WarnContext(ctx, "could not delete a partial copy", "tree", id, "error", err)
		}
	}
	return s.report(ctx, &fsm.FailTree{Tree: t.ID, Node: s.self, Reason: s.fetchFailure(t, err)})
}

// exhausted reports whether a tree's fetches have failed too often, although a source is online.
func (s *Service) exhausted(id trees.ID) bool {
	if !s.anyOnline(s.otherSources(id)) {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.recordOf(id)
	if r.fruitless++; r.fruitless < maxFruitless {
		return false
	}
	r.fruitless = 0
	return true
}

// otherSources returns the other machines that have a whole tree.
func (s *Service) otherSources(id trees.ID) []fsm.Holder {
	return slices.DeleteFunc(s.view().Tree(id.String()).Sources(), func(h fsm.Holder) bool { return h.Node == s.self })
}

func (s *Service) anyOnline(holders []fsm.Holder) bool {
	online := s.Online()
	return slices.ContainsFunc(holders, func(h fsm.Holder) bool { return online[h.Node] })
}

// request describes where a tree can be fetched from.
func (s *Service) request(id trees.ID) treesync.Request {
	key := id.String()
	return treesync.Request{Tree: id, Peers: func() (peers []treesync.Peer) {
		if t := s.view().Tree(key); t != nil {
			for _, h := range t.Holders {
				if h.Node != s.self && h.State != fsm.HolderFailed {
					peers = append(peers, treesync.Peer{ID: h.Node, Complete: h.State == fsm.HolderComplete})
				}
			}
		}
		return peers
	}}
}

// fetch copies a tree from other machines.
func (s *Service) fetch(ctx context.Context, id trees.ID) error {
	if sources := s.otherSources(id); len(sources) > 0 && !s.anyOnline(sources) {
		return errSourcesOffline
	}
	if info, _ := s.cache.Info(id); info.Original != "" { // it has just failed to be adopted
		if err := s.cache.Remove(id); err != nil {
			return err
		}
	}
	release, err := acquire(ctx, s.fetching)
	if err != nil {
		return err
	}
	defer release()
	// treesync has its own timeouts, but may block on a local original that supplies unchanged files.
	return s.watch.run(ctx, id.String(), math.MaxInt64, func(ctx context.Context, _ func()) error { return s.sync.Fetch(ctx, s.request(id)) })
}

// announce reports the tree that the disk has as complete.
func (s *Service) announce(ctx context.Context, id trees.ID) error {
	if info, _ := s.cache.Info(id); !info.Complete() {
		return trees.ErrNotFound
	}
	return s.report(ctx, s.completion(id))
}

func (s *Service) completion(id trees.ID) *fsm.CompleteTree {
	info, _ := s.cache.Info(id)
	c := &fsm.CompleteTree{Tree: id.String(), Node: s.self}
	if !info.Copy {
		c.Original = directoryOf(info)
	}
	return c
}

// directoryOf returns a tree's original as users know it, or "" if there is none.
func directoryOf(info trees.Info) string {
	if info.Kind == trees.Environment && info.Original != "" {
		return info.Lineage // the tree itself is rooted at /
	}
	return info.Original
}

// adopt looks for a directory on this machine that is identical to a tree, at the paths that it has
// elsewhere, and reports whether the tree now has an original.
func (s *Service) adopt(ctx context.Context, id trees.ID, t *fsm.Tree) bool {
	defer s.looked(id, time.Now())
	for _, dir := range s.places(id, t) {
		if s.probe(ctx, t.Owner, dir) != nil {
			continue
		}
		same, err := s.compare(ctx, id, t, dir)
		if same {
			s.o.Logger.InfoContext(ctx, "using an identical directory instead of a copy", "tree", id, "path", dir)
			return true
		}
		s.o.Logger.DebugContext(ctx, "a directory was not adopted", "tree", id, "path", dir, "error", err)
	}
	return false
}

// places returns the paths at which a tree's original may be found here.
func (s *Service) places(id trees.ID, t *fsm.Tree) (dirs []string) {
	add := func(dir string) {
		if dir != "" && !slices.Contains(dirs, dir) {
			dirs = append(dirs, dir)
		}
	}
	info, _ := s.cache.Info(id)
	add(directoryOf(info))
	if h := t.Holder(s.self); h != nil {
		add(h.Path)
	}
	for _, d := range s.view().DatasetsOf(t.ID) {
		// On a machine without runs, only a scan may make the node read a new directory.
		if d.Current().Tree == t.ID && (d.Node == s.self || !s.o.NoExec) {
			add(d.Path)
		}
	}
	if !s.o.NoExec {
		add(t.Path)
	}
	return dirs
}

// compare records dir as a tree's original if it has the same content.
func (s *Service) compare(ctx context.Context, id trees.ID, t *fsm.Tree, dir string) (bool, error) {
	release, err := acquire(ctx, s.adopting)
	if err != nil {
		return false, err
	}
	defer release()
	_, known := s.cache.Info(id)
	if !known && s.anyOnline(s.otherSources(id)) {
		if _, err := s.sync.FetchManifest(ctx, s.request(id)); err != nil {
			return false, err
		}
		known = true
	}
	root := dir
	if t.Kind == fsm.TreeEnvironment {
		if root = "/"; !known {
			return false, errSourcesOffline
		}
	}
	same := false
	err = s.watch.run(ctx, dir, stallTime, func(ctx context.Context, alive func()) (err error) {
		progress := advancing(alive, func(trees.Progress) {})
		if known {
			same, err = s.cache.Adopt(ctx, id, root, progress)
			return err
		}
		// Without a manifest, a scan decides: the same content has the same ID.
		result, err := s.cache.Scan(ctx, dir, headerOf(t), progress)
		same = result.ID == id
		return err
	})
	return err == nil && same, err
}

// lose handles a tree that the state lists as complete here, but that is missing or damaged.
func (s *Service) lose(ctx context.Context, id trees.ID, f facts) error {
	// After the cache was wiped, the user's directory may well be intact.
	if f.here.Original && !f.known && s.adopt(ctx, id, f.tree) {
		return nil
	}
	if f.here.Original {
		return s.withdraw(ctx, id, trees.ErrChanged)
	}
	return s.withdraw(ctx, id, trees.ErrDamaged)
}

// withdraw reports that this machine no longer has a tree. If the machine is a dataset's source,
// the failure stays in the state, so that the owner sees it. Any other can simply get a copy.
func (s *Service) withdraw(ctx context.Context, id trees.ID, cause error) error {
	v, key := s.view(), id.String()
	h := v.Tree(key).Holder(s.self)
	if h == nil || h.State != fsm.HolderComplete {
		return nil
	}
	s.o.Logger.WarnContext(ctx, "this machine no longer has a tree", "tree", id, "original", h.Path, "error", cause)
	for _, d := range v.DatasetsOf(key) {
		if h.Original && d.Node == s.self && d.Current().Tree == key {
			reason := message.New("cache.original_lost", "node", s.name(), "path", d.Path, "reason", sourceFailure(cause), "dataset", d.Name, "user", d.Owner)
			return s.report(ctx, &fsm.FailTree{Tree: key, Node: s.self, Reason: reason})
		}
	}
	return s.report(ctx, &fsm.DropTree{Tree: key, Node: s.self, Reason: fsm.DropLost})
}
