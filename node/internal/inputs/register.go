package inputs

import (
	"context"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/envtree"
	"github.com/deveronica/cvlab/ui/server"
)

// registered is the outcome of a scan.
type registered struct {
	trees.Result
	index     uint64 // of the last committed entry
	unchanged bool
	version   int
	warnings  []message.Message
}

// register reads the directory of an order and commits the tree.
func (s *Scans) register(ctx context.Context, order server.ScanOrder, progress func(trees.Progress)) (registered, error) {
	header := trees.Header{Owner: order.User, Kind: trees.Dataset, Lineage: order.Dataset}
	if order.Dataset == "" {
		header.Kind = trees.Environment
		header.Lineage = order.Path
	}
	unlock, err := s.lineages.lock(ctx, lineageOf(header))
	if err != nil {
		return registered{}, err
	}
	defer unlock()
	if err := s.probe(ctx, order.User, order.Path); err != nil {
		return registered{}, err
	}
	if order.Dataset == "" {
		return s.registerEnvironment(ctx, order, header, progress)
	}
	return s.registerDataset(ctx, order, header, progress)
}

// SnapshotFor takes a user's snapshot of the environment of a program in dir, which they must be
// able to read, and returns its tree. Without an environment it only checks dir.
func (s *Scans) SnapshotFor(ctx context.Context, user, dir, environment string) (string, error) {
	if err := s.probe(ctx, user, dir); err != nil || environment == "" {
		return "", err
	}
	r, err := s.register(ctx, server.ScanOrder{User: user, Path: environment}, func(trees.Progress) {})
	return r.ID.String(), err
}

func (s *Scans) registerDataset(ctx context.Context, order server.ScanOrder, header trees.Header, progress func(trees.Progress)) (registered, error) {
	var result trees.Result
	var hub string
	began := time.Now()
	err := s.watch.run(ctx, order.Path, stallTime, func(ctx context.Context, alive func()) (err error) {
		if result, err = s.cache.Scan(ctx, order.Path, header, advancing(alive, progress)); err != nil {
			return err
		}
		return s.asUser(ctx, order.User, func() error { hub = localdata.HubOf(order.Path, order.Path).Library; return nil })
	})
	if err != nil {
		return registered{}, err
	}
	if result.Files == 0 {
		return registered{}, message.Err("scan.empty", "node", s.name(), "path", order.Path)
	}
	s.originals.looked(result.ID, time.Now().Add(-min(time.Since(began), time.Second)))

	r := registered{Result: result}
	name := fsm.DatasetName{Owner: order.User, Name: order.Dataset}
	info := s.describe(ctx, result, order.Path)
	var intact []string
	if d := s.view().Dataset(name); d != nil {
		r.unchanged = d.Current().Tree == info.ID
		intact = s.intactVersions(ctx, d, info.ID)
	}
	var c fsm.Command = &fsm.AddDataset{Name: order.Dataset, Node: s.self, Path: order.Path, Hub: hub, Tree: info, Intact: intact}
	if order.Update {
		c = &fsm.UpdateDataset{Dataset: name, Node: s.self, Path: order.Path, Tree: info, Intact: intact}
	}
	if r.index, err = s.persist(ctx, order.User, c); err != nil {
		return r, err
	}
	if d := s.view().Dataset(name); d != nil {
		r.version = d.Current().Number
	}
	if !order.Lab && len(order.Projects) == 0 {
		return r, nil
	}
	share := &fsm.ShareDataset{Dataset: name, Add: order.Projects, Admin: order.Admin}
	if order.Lab {
		share.Lab = &order.Lab
	}
	index, err := s.persist(ctx, order.User, share)
	r.index = max(r.index, index)
	if err != nil {
		r.warnings = append(r.warnings, message.New("scan.not_shared", "error", plain(err), "dataset", order.Dataset))
	}
	return r, nil
}

// idleVersions is how many of the latest versions keep their original although no unfinished run
// needs them. Each costs a check at every update.
const idleVersions = 10

// intactVersions returns the trees of a dataset, other than current, whose original here is intact.
func (s *Scans) intactVersions(ctx context.Context, d *fsm.Dataset, current string) (intact []string) {
	v := s.view()
	for i, old := range d.Versions {
		kept := v.TreeUsers(old.Tree) > 0 || len(d.Versions)-i <= idleVersions
		if kept && old.Tree != current && s.originals.Intact(ctx, old.Tree) {
			intact = append(intact, old.Tree)
		}
	}
	return intact
}

func (s *Scans) registerEnvironment(ctx context.Context, order server.ScanOrder, header trees.Header, progress func(trees.Progress)) (registered, error) {
	// A known environment may be unchanged, and then needs no further space.
	known := slices.ContainsFunc(s.cache.List(), func(i trees.Info) bool { return i.Copy && lineageOf(i.Header) == lineageOf(header) })
	if why := s.view().SnapshotRefusal(order.User); !known && !why.IsZero() {
		return registered{}, &message.Error{Message: why}
	}
	var result trees.Result
	err := s.watch.run(ctx, order.Path, stallTime, func(ctx context.Context, alive func()) error {
		err := s.asUser(ctx, order.User, func() error {
			env, err := envtree.Inspect("/", order.Path)
			if err == nil {
				header.Include = env.Include
				header.Exclude = env.Exclude
			}
			return err
		})
		if err == nil {
			result, err = s.cache.Snapshot(ctx, "/", header, advancing(alive, progress))
		}
		return err
	})
	if err != nil {
		return registered{}, err
	}
	lease, err := s.cache.Use(result.ID) // against eviction, until the state protects it
	if err != nil {
		return registered{}, err
	}
	defer lease.Release()

	r := registered{Result: result}
	info := s.describe(ctx, result, order.Path)
	if t := s.view().Tree(info.ID); t != nil {
		r.unchanged = true
		info = t.TreeInfo
	} else {
		platform, err := envtree.PlatformOf(ctx, lease.Dir, order.Path, s.opts.Glibc)
		if err != nil {
			return r, err
		}
		info.Platform = fsm.Platform(platform)
		if usage, err := s.cache.Usage(ctx); known && err == nil {
			info.SharedBytes = info.Occupied() - min(uint64(usage.Trees[result.ID].Exclusive), info.Occupied())
		}
	}
	r.index, err = s.persist(ctx, order.User, &fsm.RegisterTree{Tree: info, Node: s.self, Home: s.homeOf(ctx, order.User)})
	return r, err
}
