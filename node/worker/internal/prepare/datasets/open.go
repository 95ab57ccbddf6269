package datasets

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layer"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// open provides the tree of an input, unless one of the earlier datasets has it, and finds the part
// that the input selects.
func (v *provision) open(ctx context.Context, in fsm.Input, earlier []*dataset) (*dataset, error) {
	d := &dataset{Input: in}
	if i := slices.IndexFunc(earlier, func(e *dataset) bool { return e.Tree == in.Tree }); i >= 0 {
		d.tree = earlier[i].tree
	} else if err := v.openTree(ctx, d); err != nil {
		return nil, err
	}
	err := v.reader(d).Try(func() (err error) { d.source, err = resolveDir(filepath.Join(d.root, in.Sub)); return err })
	// The node looks behind private directories only for the tree itself: a link that its owner has
	// planted must not lead it to someone else's files.
	switch {
	case errors.Is(err, fs.ErrPermission):
		return nil, d.unreadable(d.root)
	case err != nil:
	case d.layer != nil:
		if name, found := d.layer.Locate(d.source); found {
			d.source = filepath.Join(d.root, name)
			return d, nil
		}
	case d.reachable || (subpath.Within(d.source, d.root) && v.mayRead(d.source)):
		return d, nil
	default:
		return nil, d.unreadable(d.root)
	}
	return nil, message.Err("input.no_subdirectory", "dataset", in.Dataset, "path", in.Sub)
}

func resolveDir(dir string) (string, error) {
	if _, err := os.Stat(dir + layout.OnlyDir); err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(dir)
}

// reader returns the account with which the node looks into a dataset.
func (v *provision) reader(d *dataset) *account.Account {
	switch {
	case d.layer != nil:
		return d.layer.Reader
	case d.reachable:
		return v.o.Job.Account
	}
	return nil
}

// openTree sets d.tree, and adds the mounts that show all of it at its anchor.
func (v *provision) openTree(ctx context.Context, d *dataset) (err error) {
	lease := v.o.Trees[d.Tree]
	d.tree = &tree{lease: lease, root: lease.Dir}
	if !lease.Original {
		d.root = layout.RealPath(d.root)
	}
	if t := v.h.Replica.View().Tree(d.Tree); t != nil { // a transfer does not change this owner
		d.original = t.Path
		d.mark = t.Mark
		d.own = t.Owner == v.o.Experiment.User
	}
	d.reachable = v.o.Job.Account.Try(func() error { _, err := resolveDir(d.root); return err }) == nil
	d.layer, err = v.h.Layers.OverTree(ctx, v.o, d.Tree, lease)
	switch {
	case errors.Is(err, layer.ErrUnsupported):
		if err := v.withoutLayer(ctx, d, err); err != nil {
			return err
		}
	case err != nil:
		return d.notHere(err)
	case d.layer.Linked > 0 && !d.reachable: // the links would not resolve
		return d.unreadable(d.root)
	default:
		v.Mounts = append(v.Mounts, d.layer.Mounts...)
		v.noteDifferences(d)
	}
	if d.noMount != nil {
		d.anchor = d.root
		return nil
	}
	d.anchor = cmp.Or(v.originalPath(ctx, d), v.privatePath(d))
	v.Mounts = append(v.Mounts, d.mounts(d.root, d.anchor)...)
	v.keepHubToken(d)
	return nil
}

func (v *provision) noteDifferences(d *dataset) {
	// Others read the log, so it names none of the additions.
	if len(d.layer.Added) > 0 && d.own {
		v.note(message.New("layer.added", "path", d.root, "version", d.Version, "dataset", d.Dataset))
	}
	if d.layer.Linked > 0 {
		v.note(message.New("layer.linked", "dataset", d.Dataset))
	}
}

// originalPath returns the real form of the path at which a dataset was registered, if the job can
// see it there without losing sight of other data. Otherwise it returns "".
func (v *provision) originalPath(ctx context.Context, d *dataset) (target string) {
	if d.original == "" {
		return ""
	}
	if silent := v.h.Silent(ctx, d.original); len(silent) > 0 { // a local copy does without the server
		v.note(message.New("input.server_silent", "mount", silent[0], "dataset", d.Dataset, "path", d.original, "actual", d.Path))
		return ""
	}
	taken := true
	_ = v.o.Job.Account.Try(func() error { // after an error the path counts as taken
		target = v.seenAt(d.original)
		_, isInCopy := v.inCopy(target)
		isSource := (d.lease.Original && target == d.root) || (localdata.Shared(target) && localdata.HasMark(target, d.mark))
		taken = !isSource && !isInCopy && hasFiles(target)
		return nil
	})
	overlaps := func(dir string) bool {
		return subpath.Within(dir, target) || subpath.Within(target, dir) || subpath.Within(dir, d.original) || subpath.Within(d.original, dir)
	}
	// What the user has placed explicitly comes first.
	claims := func(in fsm.Input) bool {
		isOtherData := in.Tree != d.Tree || in.Path != path.Join(d.original, in.Sub)
		return in.Kind == fsm.TreeDataset && path.IsAbs(in.Path) && overlaps(in.Path) && isOtherData
	}
	switch {
	case slices.ContainsFunc(v.o.Spec.LocalData, overlaps), v.o.Spec.Terminal.Overlaps(target), slices.ContainsFunc(v.o.Spec.Inputs, claims),
		slices.ContainsFunc(v.Mounts, func(m executor.Mount) bool { return m.Target == target }):
	case taken:
		if !overlaps(d.Path) {
			v.note(message.New("layer.path_taken", "path", d.original, "dataset", d.Dataset, "actual", d.Path))
		}
	case v.o.InContainer() && !v.mayCreateInContainer(target):
	case v.try(ctx, d, d.mounts(d.root, target)) == nil:
		return target
	}
	return ""
}

// mayCreateInContainer reports whether a runtime is certain to accept a mount target. It has no
// trial, and cannot create one in a directory of the host that is closed to the user.
func (v *provision) mayCreateInContainer(target string) bool {
	_, isInCopy := v.inCopy(target)
	return !strings.ContainsAny(target, ":,") && (isInCopy || v.o.Job.Account.Try(func() error { return os.MkdirAll(target, 0o755) }) == nil)
}

// hasFiles reports whether a path holds anything but empty directories, such as old mount points.
func hasFiles(dir string) bool {
	return filepath.WalkDir(dir, func(_ string, e fs.DirEntry, _ error) error {
		if e != nil && !e.IsDir() {
			return fs.ErrExist
		}
		return nil // the job does not miss what it cannot read
	}) != nil
}

// privatePath returns the anchor of a dataset that cannot have its original path.
func (v *provision) privatePath(d *dataset) string {
	return viewPath(v.h.Node, v.o.Job.Account, "dataset", []string{d.Tree})
}

// keepHubToken lets users stay signed in to a hub whose cache they have registered. The token lies
// in that directory, but is in no version of it.
func (v *provision) keepHubToken(d *dataset) {
	if d.layer != nil && d.own && d.Hub != "" && d.anchor == d.root && slices.Contains(d.lease.Withheld, "token") {
		token := filepath.Join(d.root, "token")
		v.Mounts = append(v.Mounts, executor.Mount{Source: token, Target: token, ReadOnly: true, NoFollow: true, Optional: true})
	}
}

// mounts returns the mounts that show the directory source of the tree at target.
func (t *tree) mounts(source, target string) []executor.Mount {
	if t.layer != nil {
		return []executor.Mount{{Source: t.layer.Dir + source[len(t.root):], Target: target, NoFollow: true}}
	}
	mounts := []executor.Mount{{Source: source, Target: target, ReadOnly: true, NoFollow: true}}
	for _, cover := range t.covers {
		if subpath.Within(cover.Target, source) {
			cover.Target = target + cover.Target[len(source):]
			mounts = append(mounts, cover)
		}
	}
	return mounts
}

// isAt reports whether the job finds the dataset at a real path through its anchor.
func (d *dataset) isAt(dir string) bool {
	return dir == d.linkTarget() || (d.anchor == d.root && dir == d.source)
}

func (d *dataset) notHere(err error) error {
	return hook.NotHere(message.Err("input.not_here", "input", d.Name(), "error", message.Of(err)).Because(err))
}

func (d *dataset) unreadable(name string) error {
	return hook.NotHere(message.Err("input.unreadable", "dataset", d.Dataset, "path", name))
}
