// Package code provides a run with its shipped code, and with the files of earlier runs.
package code

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"sync"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// Code brings shipped working trees to this machine.
type Code interface {
	// Unpack writes a tree into a new directory, which appears when all of it is there. If it
	// exists, the error wraps fs.ErrExist.
	Unpack(ctx context.Context, digest, dir string) error
	// File opens one file of a tree.
	File(ctx context.Context, digest, name string) (io.ReadCloser, error)
}

// codeStore has each shipped tree that is needed here unpacked once. Runs get copies.
type codeStore struct{ layout.Store }

func (s *codeStore) path(digest string) string { return filepath.Join(s.Home(digest), "tree") }

// checkOut gives a run its own copy of a tree. Where the filesystem can, it shares blocks with ours
// until one of them is written to. borrower is the run's user if the code is another's, or else "".
func (c *Hook) checkOut(ctx context.Context, digest, into string, reach reach, borrower string) error {
	s := &c.store
	ctx, done := s.Together(ctx, digest)
	defer done()
	defer s.Lock(digest)()
	if err := c.unpack(ctx, digest); err != nil {
		return fmt.Errorf("unpack the code: %w", err)
	}
	if err := os.RemoveAll(into); err != nil { // of a start that was broken off
		return fmt.Errorf("copy the code: %w", err)
	}
	if err := c.copyFor(ctx, borrower, digest, into); err != nil {
		return fmt.Errorf("copy the code: %w", err)
	}
	if err := complete(into, reach); err != nil {
		return fmt.Errorf("copy the code: %w", err)
	}
	return nil
}

// copyFor copies an unpacked tree, or writes it as its borrower may read it.
func (c *Hook) copyFor(ctx context.Context, borrower, digest, into string) error {
	if borrower == "" {
		return copyTree(ctx, c.store.path(digest), into)
	}
	if err := os.Mkdir(into, 0o755); err != nil {
		return err
	}
	root, err := os.OpenRoot(into)
	if err != nil {
		return err
	}
	return errors.Join(c.lender.BringCode(ctx, borrower, digest, root), root.Close())
}

func copyTree(ctx context.Context, from, to string) error {
	return fsutil.CopyTree(from, to, 0o755, func(from, to string, info fs.FileInfo) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		archive.Progress(ctx, archive.ReadingTime(info.Size()))
		if err := fsutil.CopyFile(from, to, info.Mode().Perm(), nil); err != nil {
			return err
		}
		return os.Chtimes(to, fsm.CodeTime(), fsm.CodeTime())
	})
}

// Hook provides runs with the code that was shipped with their submission.
type Hook struct {
	*hook.Node
	source Code
	lender Earlier // provides code that is not the user's own
	store  codeStore
	kitDir string
}

// New returns a hook that unpacks code below dir. kitDir is the machine's cvlab-kit, or "".
func New(n *hook.Node, source Code, lender Earlier, dir, kitDir string) *Hook {
	return &Hook{Node: n, source: source, lender: lender, store: codeStore{layout.Store{Dir: dir}}, kitDir: kitDir}
}

// Name implements hook.Hook.
func (*Hook) Name() string { return "code" }

// Unpacked returns the directory in which the node keeps a tree.
func (c *Hook) Unpacked(digest string) string { return c.store.path(digest) }

// Origin returns where an unpacked tree was submitted from.
func (c *Hook) Origin(digest string) (pathref.Origin, error) {
	list, err := readCodeList(c.store.path(digest))
	return list.origin(), err
}

// Populate implements hook.Populator.
func (c *Hook) Populate(ctx context.Context, o hook.Request) (hook.Result, error) {
	if o.Spec.Code == "" {
		return hook.Result{}, nil
	}
	var res hook.Result
	err := c.bringCode(ctx, o, &res)
	return res, err
}

// Cleanup implements hook.Cleaner. The copy of the code goes with the run's other inputs.
func (c *Hook) Cleanup(_ context.Context, e hook.Ended) error {
	if e.Spec != nil && e.Spec.Code != "" {
		c.releaseVenv(e.Spec.Code, e.Token)
		unlinkAbove(e.RunDir)
	}
	return nil
}

// bringCode gives an attempt its copy of the shipped code. A command of the user's own runs in it;
// cvlab-kit in the run directory.
func (c *Hook) bringCode(ctx context.Context, o hook.Request, res *hook.Result) error {
	job := o.Job
	if c.source == nil {
		return errors.New("this node cannot unpack shipped code")
	}
	digest := o.Spec.Code
	into := filepath.Join(job.Dir, layout.CodeDir)
	borrower := ""
	if o.Spec.BorrowedCode {
		borrower = o.Experiment.User
	}
	err := o.WhileWanted(ctx, c.Replica, func(ctx context.Context) error {
		return c.checkOut(ctx, digest, into, c.reachFor(o, res), borrower)
	})
	if err != nil {
		return errors.Join(err, os.RemoveAll(into))
	}
	list, err := readCodeList(into)
	if err != nil {
		return err
	}
	if err := c.linkAbove(o, list); err != nil {
		return err
	}
	res.Set("CVLAB_GIT_COMMIT", list.Commit)
	res.Set("GIT_OPTIONAL_LOCKS", "0") // queries must leave no trace among the results
	if err := c.provideVenv(o, res, into); err != nil {
		return err
	}
	if err := enterCopy(o, res, list.origin(), into); err != nil || !o.Spec.NeedsKit() {
		return err
	}
	// The submitter's directory may not be there before the job's mounts are.
	data := filepath.Join(layout.CodeDir, "data")
	if target, err := os.Readlink(filepath.Join(job.Dir, data)); err == nil && o.Spec.Terminal.Overlaps(target) {
		if err := os.Symlink(data, filepath.Join(job.Dir, "data")); !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return c.Dirs.LinkData(job.Account, job.Dir, c.kitDir)
}

// StartOf returns the directory in which an attempt's command starts, relative to its run
// directory.
func (c *Hook) StartOf(s *fsm.Spec) string {
	if s.Code == "" || s.NeedsKit() {
		return "."
	}
	origin, _ := c.Origin(s.Code) // unreadable only if the attempt never got its copy
	return path.Join(layout.CodeDir, origin.Start)
}

// neededCode returns the code digests of unfinished experiments, and those that held returns.
func (c *Hook) neededCode(held func() []string) map[string]bool {
	needed := map[string]bool{}
	v := c.Replica.View()
	var batch uint64
	for _, status := range []fsm.Status{fsm.Pending, fsm.Running, fsm.Held} {
		for e := range v.ByStatus(status) {
			if e.Batch != batch {
				batch = e.Batch
				needed[v.Spec(e).Code] = true
			}
		}
	}
	for _, digest := range held() {
		needed[digest] = true // which this replica may not know yet
	}
	return needed
}

// Prune deletes unpacked code when the last experiment with it has ended. The attempt itself has.
func (c *Hook) Prune(ctx context.Context, held func() []string) {
	codes := sync.OnceValue(func() map[string]bool { return c.neededCode(held) }) // most machines have no code unpacked
	needed := func(digest string) bool { return codes()[digest] }
	if err := errors.Join(c.store.Drop(needed), c.dropInstalled(needed), c.dropDataOfCode(needed)); err != nil {
		c.Logger.WarnContext(ctx, "failed to remove unused code", "error", err)
	}
}
