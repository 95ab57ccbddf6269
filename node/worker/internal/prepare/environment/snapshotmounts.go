package environment

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/node/internal/envtree"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// mountSnapshots adds the mounts that show copies at their original paths, and returns a relocation
// for each copy. If this machine cannot do that, it leaves the job unchanged and returns the reason.
func (h *Hook) mountSnapshots(ctx context.Context, o hook.Request, job *executor.Job, copies []copied) ([]*envtree.Relocation, error) {
	if h.CheckMounts == nil {
		return nil, errors.ErrUnsupported
	}
	var list []executor.Mount
	var moves []*envtree.Relocation
	for _, c := range copies {
		move, base := c.BaseOnly(""), ""
		var err error
		if c.Base != nil {
			if move, base, err = h.relocateSnapshot(ctx, o, c, false); err != nil {
				return nil, err
			}
			// Only root can reach the directory without this mount.
			list = append(list, executor.Mount{Source: base, Target: base, ReadOnly: true})
		}
		moves = append(moves, move)
		for i, prefix := range c.Prefixes {
			var targets []mountTarget
			if err := job.Account.Try(func() (err error) { targets, err = h.targetsOf(o, prefix); return err }); err != nil {
				return nil, err
			}
			for _, t := range targets {
				entries := []string{""}
				if t.hasNested { // the machine's other environments stay visible
					entries = c.Subdirectories(prefix)
				}
				for _, name := range entries {
					list = append(list, executor.Mount{Source: filepath.Join(c.dir, prefix.Dir, name), Target: filepath.Join(t.dir, name), ReadOnly: true})
				}
				if i == 0 && base != "" {
					for _, name := range envtree.Redirected() {
						list = append(list, executor.Mount{Source: filepath.Join(base, prefix.Dir, name), Target: filepath.Join(t.dir, name), ReadOnly: true})
					}
				}
			}
		}
	}
	if err := h.TryMounts(ctx, job.Account, list); err != nil {
		return nil, err
	}
	job.Mounts = list
	return moves, nil
}

// mountTarget is a place at which a prefix must appear on this machine.
type mountTarget struct {
	dir string
	// hasNested is set if the machine has other environments below dir, as in a conda installation.
	hasNested bool
}

// targetsOf returns the mount targets for all names of a prefix. It must run with the job's
// permissions. A snapshot may hide another environment, but nothing that the system or the run needs.
func (h *Hook) targetsOf(o hook.Request, prefix envtree.Prefix) ([]mountTarget, error) {
	var targets []mountTarget
	for _, name := range prefix.Names() {
		dir := layout.RealPath(name)
		if slices.ContainsFunc(targets, func(t mountTarget) bool { return t.dir == dir }) {
			continue
		}
		needed := func(path string) bool { return strings.HasPrefix(path+"/", dir+"/") }
		if envtree.IsSystem(dir) || needed(h.Dirs.RealRuns()) || needed(o.Place.Visible) || !mayHide(dir, o) {
			return nil, fmt.Errorf("%s has other content on this machine", dir)
		}
		nested, _ := os.ReadDir(filepath.Join(dir, "envs")) // most environments have none
		targets = append(targets, mountTarget{dir, slices.ContainsFunc(nested, func(e os.DirEntry) bool {
			_, err := openEnvironment(filepath.Join(dir, "envs", e.Name()))
			return err == nil
		})})
	}
	return targets, nil
}

// mayHide reports whether a job may see a snapshot in place of what this machine has at dir.
func mayHide(dir string, o hook.Request) bool {
	entries, _ := os.ReadDir(dir) // the job does not miss what it cannot read
	if len(entries) == 0 || layout.IsDir(filepath.Join(dir, "conda-meta")) {
		return true
	}
	uid := uint32(os.Geteuid())
	if o.Person != nil {
		uid = o.Person.UID
	}
	if info, err := os.Stat(dir); err == nil && info.Sys().(*syscall.Stat_t).Uid == uid {
		return true
	}
	return slices.ContainsFunc([]string{"pyvenv.cfg", "bin/python", "bin/python3"}, func(name string) bool {
		_, err := os.Lstat(filepath.Join(dir, name))
		return err == nil
	})
}
