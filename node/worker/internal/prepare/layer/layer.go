// Package layer gives a run private writable layers over its datasets and environments. A layer is
// one overlay mount for each part of a tree's view, in the attempt's state directory. Hooks bind it
// from there to the paths at which the job needs it.
package layer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/executor/lib/rmtree"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// Maker creates layers. It is safe for concurrent use.
type Maker struct {
	*hook.Node
	works atomic.Bool // this machine has mounted an overlay
}

// Layer is a writable view of a tree.
type Layer struct {
	*trees.View
	// Dir is where Mounts show the tree. It can be the source of the job's other mounts.
	Dir    string
	Mounts []executor.Mount
	// State is the value of places.Place.Layer.
	State string
}

// ErrUnsupported matches the errors which mean that a job must do without a layer.
var ErrUnsupported = errors.New("cannot mount a writable layer")

func unsupported(why error) error {
	return (&message.Error{Message: message.Plain(message.Clip(why.Error(), 200))}).Because(ErrUnsupported)
}

// OverTree returns a layer over a tree. name identifies it in the hook's state directory.
func (m *Maker) OverTree(ctx context.Context, o hook.Request, name string, lease *trees.Lease) (*Layer, error) {
	return m.over(ctx, o, name, func(options trees.ViewOptions) (view *trees.View, err error) {
		err = o.WhileWanted(ctx, m.Replica, func(ctx context.Context) error {
			view, err = m.Trees.View(ctx, lease, options, func() { archive.Progress(ctx, 0) })
			return err
		})
		return view, err
	})
}

// Prepare builds the view that OverTree will need for a job of user, which may be nil. Only a trial
// shows whether that is a mapped one.
func (m *Maker) Prepare(ctx context.Context, user *account.Account, lease *trees.Lease) error {
	dir, err := lease.MkdirTemp()
	if err != nil {
		return err
	}
	o := hook.Request{Job: executor.Job{Account: user}, StateDir: filepath.Join(dir, "state")}
	_, err = m.over(ctx, o, "tree", func(options trees.ViewOptions) (*trees.View, error) {
		return m.Trees.View(ctx, lease, options, nil)
	})
	return errors.Join(err, rmtree.Remove(dir))
}

// OverDir returns a layer over a directory that is read as reader, or belongs to the node if reader
// is nil.
func (m *Maker) OverDir(ctx context.Context, o hook.Request, name, dir string, reader *account.Account) (*Layer, error) {
	return m.over(ctx, o, name, func(options trees.ViewOptions) (*trees.View, error) {
		view := plain(dir, reader)
		view.Mapped = options.Mapped && reader == nil
		return view, nil
	})
}

func plain(dir string, reader *account.Account) *trees.View {
	return &trees.View{Parts: []trees.Part{{Dir: dir, Mode: 0o755}}, Reader: reader}
}

// over tries the layer for a view. Another account's files are mapped to the job's if the kernel
// can do that, because the view otherwise needs a stub for each of them.
func (m *Maker) over(ctx context.Context, o hook.Request, name string, viewFor func(trees.ViewOptions) (*trees.View, error)) (*Layer, error) {
	if err := m.probe(ctx, o); err != nil {
		return nil, err
	}
	options := trees.ViewOptions{UID: uint32(os.Geteuid()), GID: uint32(os.Getegid())}
	if user := o.Job.Account; user != nil {
		options = trees.ViewOptions{UID: user.UID, GID: user.GID, Mapped: true}
	}
	for ; ; options.Mapped = false {
		view, err := viewFor(options)
		if errors.Is(err, unix.EPERM) || errors.Is(err, unix.EOPNOTSUPP) { // of a whiteout or a stub
			return nil, unsupported(err)
		}
		if err != nil {
			return nil, err
		}
		l, err := m.try(ctx, o, name, view)
		if !view.Mapped || !errors.Is(err, ErrUnsupported) {
			return l, err
		}
	}
}

// probe returns an error if the job can have no layer at all, so that no view is built in vain.
func (m *Maker) probe(ctx context.Context, o hook.Request) error {
	if err := layout.MakeStateDir(o.StateDir); err != nil {
		return err
	}
	if o.InContainer() && !propagates(o.StateDir) {
		return message.Err("layer.container").Because(ErrUnsupported)
	}
	if m.works.Load() {
		return nil
	}
	_, err := m.try(ctx, o, "probe", plain(layout.RealPath(m.Dirs.EmptyDir()), nil))
	m.works.Store(err == nil)
	return err
}

// partsToTry limits the parts in a trial, because a dataset of links to class directories has
// thousands. The trial of a mapping reaches every file system, since only some allow one.
func partsToTry(view *trees.View) int {
	const usual = 16
	count := min(len(view.Parts), usual)
	if !view.Mapped || len(view.Parts) <= usual {
		return count
	}
	seen := map[uint64]bool{}
	_ = view.Reader.Do(func() { // after an error, the trial fails too
		for i, part := range view.Parts {
			var st unix.Stat_t
			if unix.Stat(part.Dir, &st) != nil || !seen[st.Dev] {
				seen[st.Dev] = true
				count = max(count, i+1)
			}
		}
	})
	return count
}

// try creates the directories of a layer, and tries its mounts.
func (m *Maker) try(ctx context.Context, o hook.Request, name string, view *trees.View) (*Layer, error) {
	state := layout.RealPath(o.StateDir)
	l := &Layer{View: view, Dir: filepath.Join(filepath.Dir(state), mountsDir, filepath.Base(state)+"-"+name)}
	l.State = filepath.Join(filepath.Base(state), name)
	err := errors.Join(rmtree.Remove(filepath.Join(state, name)), os.MkdirAll(l.Dir, 0o700))
	for i, part := range view.Parts {
		dir := filepath.Join(state, name, strconv.Itoa(i))
		if err == nil {
			err = makePart(dir, part, o.Job.Account)
		}
		source := part.Dir
		if view.Reader == nil { // the node's data directory may lie behind a link
			source = layout.RealPath(source)
		}
		l.Mounts = append(l.Mounts, executor.Mount{
			Source: source, Target: filepath.Join(l.Dir, part.Path),
			Layer: &executor.Layer{Dir: dir, Patch: part.Patch, Stubs: part.Stubs, Mapped: view.Mapped, Owner: view.Owner, Reader: view.Reader},
		})
	}
	if err != nil {
		return nil, fmt.Errorf("create a writable layer: %w", err)
	}
	if err := m.TryMounts(ctx, o.Job.Account, l.Mounts[:partsToTry(view)]); err != nil {
		return nil, cmp.Or(context.Cause(ctx), unsupported(err))
	}
	return l, nil
}

// makePart creates the directory that receives the changes to one part of a view.
func makePart(dir string, part trees.Part, owner *account.Account) error {
	upper := filepath.Join(dir, places.Upper)
	if err := os.MkdirAll(upper, 0o700); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, places.PathFile), []byte(part.Path), 0o600); err != nil {
		return err
	}
	if err := layout.HandOver(upper, owner); err != nil {
		return err
	}
	// The top directory of an overlay has the attributes of the upper one.
	return errors.Join(os.Chmod(upper, part.Mode), os.Chtimes(upper, part.ModTime, part.ModTime))
}

// Locate returns the path in the tree of a directory, given by its real path on this machine.
func (l *Layer) Locate(dir string) (name string, found bool) {
	for _, part := range l.Parts {
		if root := layout.RealPath(part.Dir); subpath.Within(dir, root) {
			name = path.Join(part.Path, "."+dir[len(root):])
			return name, !l.Hides(name)
		}
	}
	return "", false
}

// Hides reports whether the layer hides an entry of the original. A nil Layer hides nothing.
func (l *Layer) Hides(name string) bool {
	if l == nil || l.Parts[0].Patch == "" {
		return false
	}
	info, err := os.Lstat(filepath.Join(l.Parts[0].Patch, name))
	return errors.Is(err, unix.ENOTDIR) || (err == nil && info.Mode()&fs.ModeCharDevice != 0)
}
