package prepare

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker/internal/replica"
)

// Code brings shipped working trees to this machine.
type Code interface {
	// Unpack writes a tree into a new directory, which appears when all of it is there. If it exists, the error wraps fs.ErrExist.
	Unpack(ctx context.Context, digest, dir string) error
	// File opens one file of a tree.
	File(ctx context.Context, digest, name string) (io.ReadCloser, error)
}

const (
	// CodeList is the file of a shipped tree that lists the others, and says from which commit they come. Its files[].path and
	// files[].link are read here: links that lead out of the tree are only there.
	CodeList = ".cvlab/code.json"
	// codeDir is where a run has its copy of the code, below its run directory.
	codeDir = "code"
)

// codeStore has each shipped tree that is needed here unpacked once, below dir. Runs get copies.
type codeStore struct {
	dir string
	mu  sync.Mutex
	// busy is held while a tree is unpacked, copied or deleted.
	busy map[string]*sync.Mutex
	// needs are the starts that wait for a tree or bring it.
	needs map[string]map[*context.Context]bool
}

// together has all who need a tree get on with the one who brings it.
func (s *codeStore) together(ctx context.Context, digest string) (shared context.Context, done func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.needs == nil {
		s.needs = map[string]map[*context.Context]bool{}
	}
	if s.needs[digest] == nil {
		s.needs[digest] = map[*context.Context]bool{}
	}
	own := &ctx
	s.needs[digest][own] = true
	shared = archive.WithProgress(ctx, func(quiet time.Duration) {
		s.mu.Lock()
		all := slices.Collect(maps.Keys(s.needs[digest]))
		s.mu.Unlock()
		for _, who := range all {
			archive.Progress(*who, quiet)
		}
	})
	return shared, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if delete(s.needs[digest], own); len(s.needs[digest]) == 0 {
			delete(s.needs, digest)
		}
	}
}

func (s *codeStore) lock(digest string) (unlock func()) {
	s.mu.Lock()
	if s.busy == nil {
		s.busy = map[string]*sync.Mutex{}
	}
	m := s.busy[digest]
	if m == nil {
		m = &sync.Mutex{}
		s.busy[digest] = m
	}
	s.mu.Unlock()
	m.Lock()
	return m.Unlock
}

// home is the directory of all that belongs to a tree, also while it is unpacked: whoever deletes it waits for the lock.
func (s *codeStore) home(digest string) string { return filepath.Join(s.dir, filepath.Base(digest)) }

func (s *codeStore) path(digest string) string { return filepath.Join(s.home(digest), "tree") }

// checkOut gives a run its own copy of a tree. Where the filesystem can, it shares blocks with ours until one of them is written to.
func (s *codeStore) checkOut(ctx context.Context, from Code, digest, into string, reach reach) error {
	ctx, done := s.together(ctx, digest)
	defer done()
	defer s.lock(digest)()
	if err := os.MkdirAll(s.home(digest), 0o700); err != nil {
		return fmt.Errorf("unpack the code: %w", err)
	}
	if err := from.Unpack(ctx, digest, s.path(digest)); err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("unpack the code: %w", err)
	}
	if err := os.RemoveAll(into); err != nil { // of a start that was broken off
		return fmt.Errorf("copy the code: %w", err)
	}
	if err := copyTree(ctx, s.path(digest), into); err != nil {
		return fmt.Errorf("copy the code: %w", err)
	}
	if err := complete(into, reach); err != nil {
		return fmt.Errorf("copy the code: %w", err)
	}
	return nil
}

func copyTree(ctx context.Context, from, to string) error {
	err := filepath.WalkDir(from, func(name string, d fs.DirEntry, err error) error {
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		into := filepath.Join(to, strings.TrimPrefix(name, from))
		switch {
		case d.IsDir():
			return os.MkdirAll(into, 0o755)
		case d.Type() == fs.ModeSymlink:
			link, err := os.Readlink(name)
			return errors.Join(err, os.Symlink(link, into))
		}
		if info, err := d.Info(); err == nil {
			archive.Progress(ctx, archive.ReadingTime(info.Size()))
		}
		return copyFile(name, into)
	})
	if err != nil {
		return err
	}
	return nil
}

func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	info, err := in.Stat()
	if err != nil {
		return err
	}
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, info.Mode().Perm())
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in) // by copy_file_range, which shares blocks where that is possible
	return errors.Join(err, out.Close(), os.Chtimes(to, fsm.CodeTime(), fsm.CodeTime()))
}

// drop deletes the trees that no experiment needs any more.
func (s *codeStore) drop(needed func(digest string) bool) error {
	entries, err := os.ReadDir(s.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if needed(e.Name()) {
			continue
		}
		unlock := s.lock(e.Name())
		err = errors.Join(err, os.RemoveAll(filepath.Join(s.dir, e.Name())))
		unlock()
	}
	if err != nil {
		return fmt.Errorf("delete unused code: %w", err)
	}
	return nil
}

// shippedCode provides runs with the code that was shipped with their submission.
type shippedCode struct {
	source  Code
	store   codeStore
	kit     Kit
	dirs    *Layout
	replica *replica.Replica
	logger  *slog.Logger
}

// bringCode gives an attempt its copy of the shipped code. A command of the user's own runs in it; cvlab-kit in the run directory.
func (c *shippedCode) bringCode(ctx context.Context, o Request, res *Result) error {
	if o.Spec.Code == "" {
		return nil
	}
	job := &res.Job
	if c.source == nil {
		return errors.New("this node cannot unpack shipped code")
	}
	digest, into := o.Spec.Code, filepath.Join(job.Dir, codeDir)
	err := o.whileWanted(ctx, c.replica, func(ctx context.Context) error {
		return c.store.checkOut(ctx, c.source, digest, into, c.dirs.reachAs(job.Account))
	})
	if err != nil {
		return errors.Join(err, os.RemoveAll(into))
	}
	list, err := readCodeList(into)
	if err != nil {
		return err
	}
	// Git queries must leave no trace among the results.
	job.Env = append(job.Env, "CVLAB_GIT_COMMIT="+list.Commit, "GIT_OPTIONAL_LOCKS=0")
	if err := c.provideVenv(o, job, into); err != nil {
		return err
	}
	if err := enterCopy(o, job, list.origin(), into); err != nil || !o.Spec.NeedsKit() {
		return err
	}
	return c.dirs.linkData(job.Account, job.Dir, Kit{Dir: into}, c.kit)
}

// startOf returns the directory in which an attempt's command starts, relative to its run directory.
func (c *shippedCode) startOf(s *fsm.Spec) string {
	if s.Code == "" || s.NeedsKit() {
		return "."
	}
	list, _ := readCodeList(c.store.path(s.Code)) // unreadable only if the attempt never got its copy
	return path.Join(codeDir, list.origin().Start)
}

// neededCode returns the code digests of unfinished experiments, and those that held returns.
func (c *shippedCode) neededCode(held func() []string) map[string]bool {
	needed := map[string]bool{}
	v := c.replica.View()
	var batch uint64
	for _, status := range []fsm.Status{fsm.Pending, fsm.Running, fsm.Held} {
		for e := range v.ByStatus(status) {
			if e.Batch != batch {
				batch, needed[v.Spec(e).Code] = e.Batch, true
			}
		}
	}
	for _, digest := range held() {
		needed[digest] = true // which this replica may not know yet
	}
	return needed
}

// dropCode deletes unpacked code when the last experiment with it has ended. The attempt itself has.
func (c *shippedCode) dropCode(ctx context.Context, held func() []string) {
	codes := sync.OnceValue(func() map[string]bool { return c.neededCode(held) }) // most machines have no code unpacked
	needed := func(digest string) bool { return codes()[digest] }
	if err := errors.Join(c.store.drop(needed), c.dropInstalled(needed)); err != nil {
		c.logger.WarnContext(ctx, "failed to remove unused code", "error", err)
	}
}
