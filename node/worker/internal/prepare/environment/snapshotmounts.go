package environment

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/envtree"
	"github.com/deveronica/cvlab/node/worker/internal/outcome"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layer"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// mountSnapshots adds the mounts that show copies at their original paths, and returns a relocation
// for each copy. If this machine cannot do that, it leaves the job unchanged and returns the
// reason.
func (h *Hook) mountSnapshots(ctx context.Context, o hook.Request, copies []copied, provided *snapshots) ([]*envtree.Relocation, error) {
	if h.CheckMounts == nil {
		return nil, errors.ErrUnsupported
	}
	var list []executor.Mount
	var moves []*envtree.Relocation
	var layered []string
	for _, c := range copies {
		whole, err := h.layers.OverTree(ctx, o, c.input.Tree, o.Trees[c.input.Tree])
		root, err := h.writable(o, c.input, c.dir, whole, err)
		if err != nil {
			return nil, err
		}
		list = append(list, root.layers...)
		provided.declare(whole)
		var scripts source
		move := c.BaseOnly("")
		base := ""
		if c.Base != nil {
			if move, base, err = h.relocateSnapshot(ctx, o, c, false); err != nil {
				return nil, err
			}
			// Only root can reach the directory without this mount.
			list = append(list, executor.Mount{Source: base, Target: base, ReadOnly: true})
			bin := filepath.Join(base, c.Prefixes[0].Dir, "bin")
			l, err := h.layers.OverDir(ctx, o, c.input.Tree+"-bin", bin, nil)
			if scripts, err = h.writable(o, c.input, bin, l, err); err != nil {
				return nil, err
			}
			list = append(list, scripts.layers...)
		}
		moves = append(moves, move)
		for i, prefix := range c.Prefixes {
			var targets []mountTarget
			if err := o.Job.Account.Try(func() (err error) { targets, err = h.targetsOf(o, prefix); return err }); err != nil {
				return nil, err
			}
			for _, t := range targets {
				entries := []string{""}
				if t.hasNested { // the machine's other environments stay visible
					entries = c.Subdirectories(prefix)
				}
				for _, name := range entries {
					list = append(list, root.mount(filepath.Join(prefix.Dir, name), filepath.Join(t.dir, name)))
				}
				if root.layers != nil && slices.Contains(c.Subdirectories(prefix), "lib") {
					layered = append(layered, t.dir)
				}
				if i == 0 && base != "" {
					list = append(list, scripts.mount("", t.dir+"/bin"), source{dir: base}.mount(prefix.Dir+"/pyvenv.cfg", t.dir+"/pyvenv.cfg"))
				}
			}
		}
	}
	if err := h.TryMounts(ctx, o.Job.Account, list); err != nil {
		return nil, err
	}
	provided.Mounts = append(provided.Mounts, list...)
	provided.layered = append(provided.layered, layered...)
	return moves, nil
}

// declare adds the place of a layer, which may be nil.
func (s *snapshots) declare(l *layer.Layer) {
	if l != nil {
		s.Places = append(s.Places, places.Place{Kind: places.Environment, Layer: l.State, Name: strconv.Itoa(len(s.Places) + 1)})
	}
}

// source is a directory from which an environment is mounted. It is read-only without layers.
type source struct {
	dir    string
	layers []executor.Mount
}

func (s source) mount(name, target string) executor.Mount {
	return executor.Mount{Source: filepath.Join(s.dir, name), Target: target, ReadOnly: s.layers == nil}
}

// writable returns the layer l over dir as a source. If err says that the machine cannot mount it,
// it returns dir itself, and records the remedy for a job that fails.
func (h *Hook) writable(o hook.Request, in fsm.Input, dir string, l *layer.Layer, err error) (source, error) {
	if err == nil {
		return source{l.Dir, l.Mounts}, nil
	}
	if !errors.Is(err, layer.ErrUnsupported) {
		return source{}, err
	}
	remedy := message.New("layer.read_only_environment", "directory", in.Path, "node", h.NodeName, "why", message.Of(err))
	return source{dir: dir}, h.Remark(&o.Attempt, func(r *outcome.Remarks) { r.ReadOnly = slices.Compact(append(r.ReadOnly, remedy)) })
}

// protectOriginal puts layers over an environment of which this machine has no copy, as with a
// shared home. If it cannot protect the environment at all, it returns the reason.
func (h *Hook) protectOriginal(ctx context.Context, o hook.Request, in fsm.Input, provided *snapshots) error {
	var e *envtree.Environment
	if err := o.Job.Account.Try(func() (err error) { e, err = envtree.Inspect("/", in.Path); return err }); err != nil {
		return err
	}
	var list []executor.Mount
	var layered []string
	for i, prefix := range e.Prefixes {
		l, err := h.layers.OverDir(ctx, o, fmt.Sprint(in.Tree, "-", i), prefix.Dir, o.Job.Account)
		s, err := h.writable(o, in, prefix.Dir, l, err)
		if err != nil {
			return err
		}
		provided.declare(l)
		m := s.mount("", prefix.Dir)
		m.NoFollow = true
		list = append(append(list, s.layers...), m)
		if s.layers != nil {
			layered = append(layered, prefix.Dir)
		}
	}
	if err := h.TryMounts(ctx, o.Job.Account, list); err != nil {
		return err
	}
	provided.Mounts = append(provided.Mounts, list...)
	provided.layered = append(provided.layered, layered...)
	return nil
}

// mountTarget is a place at which a prefix must appear on this machine.
type mountTarget struct {
	dir string
	// hasNested is set if the machine has other environments below dir, as in a conda installation.
	hasNested bool
}

// targetsOf returns the mount targets for all names of a prefix. It must run with the job's
// permissions. A snapshot may hide another environment, but nothing that the system or the run
// needs.
func (h *Hook) targetsOf(o hook.Request, prefix envtree.Prefix) ([]mountTarget, error) {
	var targets []mountTarget
	for _, name := range prefix.Names() {
		dir := layout.RealPath(name)
		if slices.ContainsFunc(targets, func(t mountTarget) bool { return t.dir == dir }) {
			continue
		}
		needed := func(path string) bool { return subpath.Within(path, dir) }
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
	if len(entries) == 0 || fsutil.IsDir(filepath.Join(dir, "conda-meta")) {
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
		return fsutil.Lexists(filepath.Join(dir, name))
	})
}
