package datasets

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

// linkFile reports whether the path of a single file is a link into a view, which it creates if
// nothing is there. Outside runs the link leads nowhere, whereas a mount point would be an empty file
// that passes for the real one.
func (v *provision) linkFile(d *dataset) bool {
	v.h.FileLinks.Lock()
	defer v.h.FileLinks.Unlock()
	to := fileInView(v.h.Node, v.o.Job.Account, d.Input)
	if _, err := os.Lstat(d.Path); errors.Is(err, fs.ErrNotExist) && os.MkdirAll(filepath.Dir(d.Path), 0o755) == nil {
		_ = os.MkdirAll(filepath.Dir(to), 0o755) // so that the user can still write to that path
		_ = os.Symlink(to, d.Path)               // the result is read below
	}
	found, _ := os.Readlink(d.Path)
	return found == to
}

func fileInView(n *hook.Node, user *account.Account, in fsm.Input) string {
	return filepath.Join(viewPath(n, user, "file", []string{in.Path}), in.Sub)
}

// DropLinks removes the links to the single files of an ended attempt that no other one has. home is
// its home directory. It must be called with the job's permissions.
func DropLinks(n *hook.Node, user *account.Account, s *fsm.Spec, home string) {
	n.FileLinks.Lock()
	defer n.FileLinks.Unlock()
	v := n.Replica.View()
	open := slices.Collect(v.Open(n.Replica.ID()))
	for _, in := range s.Inputs {
		hasIt := func(a *fsm.Attempt) bool {
			return slices.ContainsFunc(v.Spec(v.Experiment(a.Experiment)).Inputs, func(o fsm.Input) bool { return o.Path == in.Path })
		}
		if !in.IsCopy() || in.Sub == "" || slices.ContainsFunc(open, hasIt) {
			continue
		}
		dropLink(in.Path, fileInView(n, user, in))
		if rest, isInHome := subpath.Rel(in.Path, s.Terminal.Home); isInHome && home != "" { // see repeatInHome
			dropLink(filepath.Join(home, rest), in.Path)
		}
	}
}

// dropLink removes a link to a path, unless something has been written through it.
func dropLink(link, to string) {
	if found, _ := os.Readlink(link); found == to && !fsutil.Exists(to) {
		_ = os.Remove(link) // it works if it stays
	}
}
