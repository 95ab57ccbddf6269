package mounts

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/places"
)

// Layer makes a mount an overlay: the job can change what it sees of Source, and the changes go to
// a directory of its own. Layers are mounted before all other mounts, whose sources may lie in
// them. Their targets must be real paths that exist.
type Layer struct {
	// Dir holds the changes in its subdirectory places.Upper, which must exist.
	Dir string `json:"dir"`
	// Patch, if set, is a read-only layer over Source. Stubs means that it has metacopy files.
	Patch string `json:"patch,omitempty"`
	Stubs bool   `json:"stubs,omitempty"`
	// Mapped makes the files of Source's owner appear as the job's own. It needs Linux 5.19.
	Mapped bool `json:"mapped,omitempty"`
	// Owner, if set with Mapped, is the user whose files are mapped in a directory that users
	// control. The job can then read only what every account can.
	Owner *uint32 `json:"owner,omitempty"`
	// Reader is the account with which a user's directory is read. If nil, the node's is used.
	Reader *account.Account `json:"reader,omitempty"`
	// Relink lists subdirectories that are mounted on their own. Relative links out of them are
	// replaced by links into Anchor, where the job sees the whole layer.
	Relink []string `json:"relink,omitempty"`
	Anchor string   `json:"anchor,omitempty"`
}

// ApplyLayers mounts the layers in list in the caller's mount namespace, for a job of user.
func ApplyLayers(list []Mount, user *account.Account) error {
	list = slices.DeleteFunc(slices.Clone(list), func(m Mount) bool { return m.Layer == nil })
	ids := mappings{}
	defer ids.close()
	for _, m := range list {
		o := &overlay{Layer: m.Layer, ids: ids}
		if err := errors.Join(o.mount(m, user), o.close()); err != nil {
			return fmt.Errorf("overlayfs: %w", err)
		}
	}
	for _, m := range list {
		for _, sub := range m.Layer.Relink {
			if err := m.Layer.relink(m.Target, sub); err != nil {
				return fmt.Errorf("redirect the links out of %s: %w", sub, err)
			}
		}
	}
	return nil
}

// overlay mounts one layer. It names directories by their descriptors, so that no path needs
// escaping or can be replaced meanwhile.
type overlay struct {
	*Layer
	ids     mappings
	files   []*os.File
	helpers []string // mounts that are needed only until the overlay exists
	err     error    // of the first failed call of open or temporary
}

func (o *overlay) open(dir string) string {
	f, err := os.OpenFile(dir, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		o.err = cmp.Or(o.err, err)
		return ""
	}
	o.files = append(o.files, f)
	return pathOf(f)
}

// temporary creates an empty directory. The kernel refuses a work directory that a volatile mount,
// such as a trial, has used before.
func (o *overlay) temporary() string {
	dir, err := os.MkdirTemp(o.Dir, "work")
	if err == nil {
		err = os.Chmod(dir, 0o755)
	}
	o.err = cmp.Or(o.err, err)
	return dir
}

func (o *overlay) close() (err error) {
	for _, f := range o.files {
		f.Close()
	}
	for _, helper := range o.helpers {
		err = errors.Join(err, unix.Unmount(helper, unix.MNT_DETACH))
	}
	return err
}

func (o *overlay) mount(m Mount, user *account.Account) error {
	lower, err := o.lower(m.Source, user)
	if err != nil {
		return err
	}
	if o.Patch != "" {
		lower = o.open(o.Patch) + ":" + lower
	}
	options := fmt.Sprintf("lowerdir=%s,upperdir=%s,workdir=%s,index=off", lower, o.open(filepath.Join(o.Dir, places.Upper)), o.open(o.temporary()))
	// The target may lie in another layer, where an earlier attempt may have left a link.
	target := o.open(m.Target)
	switch opened, _ := os.Readlink(target); {
	case o.err != nil:
		return o.err
	case opened != m.Target:
		return fmt.Errorf("%s contains a symlink", m.Target)
	case os.Geteuid() != 0:
		options += ",userxattr"
	case o.Stubs:
		options += ",redirect_dir=on,metacopy=on"
	default:
		options += ",redirect_dir=on"
	}
	// Without volatile, which needs Linux 5.10, the end of each job would sync the whole disk.
	err = mountOverlay(target, options+",volatile")
	if errors.Is(err, unix.EINVAL) {
		err = mountOverlay(target, options)
	}
	return err
}

func mountOverlay(target, options string) error {
	return unix.Mount("cvlab", target, "overlay", unix.MS_NOSUID|unix.MS_NODEV, options)
}

// lower opens the lowest layer.
func (o *overlay) lower(source string, user *account.Account) (string, error) {
	var dir string
	reader := o.Reader.Direct()
	if err := reader.Try(func() error { dir = o.open(source); return o.err }); err != nil {
		return "", err
	}
	if opened, err := os.Readlink(dir); err != nil || opened != source {
		return "", errors.Join(fmt.Errorf("%s contains a symlink", source), err)
	}
	if o.Mapped {
		at := o.temporary()
		if err := o.ids.bind(dir, at, o.Owner, user); err != nil {
			return "", cmp.Or(o.err, err)
		}
		o.helpers = append(o.helpers, at)
		dir = o.open(at)
	}
	// An overlay reads its layers with the permissions of whoever mounted it. A file server may
	// deny root, a stub would disclose any file that is put in its place, and a mapping any private
	// file that its owner adds. A second overlay below, mounted as another account, solves all
	// that.
	if o.Owner != nil {
		reader = &account.Account{UID: lastID, GID: lastID}
	} else if reader == nil || (!o.Stubs && isLocal(dir)) {
		return dir, nil
	}
	at := o.temporary()
	target, empty := o.open(at), o.open(o.temporary())
	if err := reader.Try(func() error { return mountOverlay(target, "lowerdir="+dir+":"+empty) }); err != nil {
		return "", cmp.Or(o.err, err)
	}
	o.helpers = append(o.helpers, at)
	return o.open(at), nil
}

// isLocal reports whether dir is on a file system that is known to let root read everything.
func isLocal(dir string) bool {
	const zfs = 0x2fc12fc1
	var s unix.Statfs_t
	local := []int64{unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.TMPFS_MAGIC, unix.OVERLAYFS_SUPER_MAGIC, zfs}
	return unix.Statfs(dir, &s) == nil && slices.Contains(local, s.Type)
}

// relink makes the relative links that lead out of the subdirectory sub of a mounted layer
// absolute.
func (l *Layer) relink(layer, sub string) error {
	root, err := os.OpenRoot(layer)
	if err != nil {
		return err
	}
	defer root.Close()
	file, err := os.OpenFile(filepath.Join(l.Dir, places.RelinkedFile), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	top := filepath.Join(layer, sub)
	record := bufio.NewWriter(file)
	err = filepath.WalkDir(top, func(file string, d fs.DirEntry, err error) error {
		if err != nil || d.Type() != fs.ModeSymlink {
			return err
		}
		name, below := strings.TrimPrefix(file, layer+"/"), strings.TrimPrefix(file, top+"/")
		to, err := root.Readlink(name)
		if err != nil || filepath.IsAbs(to) || filepath.IsLocal(filepath.Join(filepath.Dir(below), to)) {
			return err
		}
		to = filepath.Join(l.Anchor, filepath.Dir(name), to)
		if _, err := record.WriteString(name + "\x00" + to + "\x00"); err != nil {
			return err
		}
		if err := root.Remove(name); err != nil {
			return err
		}
		return root.Symlink(to, name)
	})
	return errors.Join(err, record.Flush(), file.Close())
}
