// Package mounts makes files and directories appear at other paths in a process's private mount
// namespace. It creates missing mount points, also where the process's user cannot write.
package mounts

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/proc"
)

// Mount makes the file or directory Source appear at Target. Target is a real path afterwards: none
// of its components is a symlink.
type Mount struct {
	Source   string `json:"source"`
	Target   string `json:"target"`
	ReadOnly bool   `json:"read_only,omitempty"`
	// NoFollow makes the mount fail if Source contains a symlink. Set it if a user could replace a
	// directory on the way to Source, since root opens it.
	NoFollow bool `json:"no_follow,omitempty"`
	// Optional lets the job run without this mount if it fails.
	Optional bool `json:"optional,omitempty"`
	// Foreign, if set, is an ancestor of Target that belongs to another program. Nothing is created
	// in it, and changes to it do not affect the mount. The job cannot add entries to it, and sees
	// only Target in the entry that leads there.
	Foreign string `json:"foreign,omitempty"`
	// Layer, if set, puts a writable layer over the directory Source.
	Layer *Layer `json:"layer,omitempty"`
}

// encoded is the JSON form of a Mount. Raw has the two paths if one of them is not UTF-8.
type encoded struct {
	fields
	Raw *[2][]byte `json:"raw,omitempty"`
}

type fields Mount

// MarshalJSON implements json.Marshaler.
func (m Mount) MarshalJSON() ([]byte, error) {
	e := encoded{fields: fields(m)}
	if !utf8.ValidString(m.Source + m.Target) {
		e.Raw = &[2][]byte{[]byte(m.Source), []byte(m.Target)}
	}
	return json.Marshal(e)
}

// UnmarshalJSON implements json.Unmarshaler.
func (m *Mount) UnmarshalJSON(data []byte) error {
	var e encoded
	err := json.Unmarshal(data, &e)
	*m = Mount(e.fields)
	if e.Raw != nil {
		m.Source, m.Target = string(e.Raw[0]), string(e.Raw[1])
	}
	return err
}

// Validate returns an error if a path of m is malformed.
func (m Mount) Validate() error {
	for _, path := range []string{m.Source, m.Target} {
		if !filepath.IsAbs(path) || filepath.Clean(path) != path || strings.ContainsRune(path, 0) {
			return fmt.Errorf("mount path %q is not clean and absolute", path)
		}
	}
	if m.Target == "/" {
		return errors.New("cannot mount over /")
	}
	if m.Foreign != "" && !strings.HasPrefix(m.Target, m.Foreign+"/") {
		return fmt.Errorf("%q is not an ancestor of the mount target %q", m.Foreign, m.Target)
	}
	return nil
}

// Needed reports whether a job of user has any mounts, including the user's passage.
func Needed(list []Mount, user *account.Account) bool { return len(list) > 0 || Required(nil, user) }

// Required reports whether a job of user cannot run without a mount namespace.
func Required(list []Mount, user *account.Account) bool {
	return (user != nil && user.Passage != nil) || slices.ContainsFunc(list, func(m Mount) bool { return !m.Optional })
}

// Outside returns the path outside the namespace of a path inside it.
func Outside(list []Mount, path string) string {
	for _, m := range slices.Backward(list) {
		if rest, ok := strings.CutPrefix(path, m.Target); ok && (rest == "" || rest[0] == '/') {
			return m.Source + rest
		}
	}
	return path
}

// Apply performs the mounts in order, after those of the passage, for a job that will run as user.
// The calling process must be alone in a new mount namespace.
func Apply(list []Mount, user *account.Account) error {
	// As a slave, the namespace receives the machine's later mounts and exports none of its own.
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
		if !Required(list, user) {
			return nil
		}
		return fmt.Errorf("isolate the mount namespace: %w", err)
	}
	defer unix.Umask(unix.Umask(0o022))
	if err := ApplyLayers(list, user); err != nil {
		return err
	}
	list = slices.DeleteFunc(slices.Clone(list), func(m Mount) bool { return m.Layer != nil })
	// Open all sources first, because one mount may hide the source of another.
	sources, errs := make([]*os.File, len(list)), make([]error, len(list))
	for i, m := range list {
		if sources[i], errs[i] = openSource(m.Source, user.Direct()); errs[i] == nil {
			defer sources[i].Close()
		}
		if errs[i] == nil && m.NoFollow {
			if opened, err := os.Readlink(pathOf(sources[i])); err != nil || opened != m.Source {
				errs[i] = errors.Join(fmt.Errorf("%s contains a symlink", m.Source), err)
			}
		}
	}
	if err := user.MountPassage(); err != nil {
		return err
	}
	t := &tree{user: user.Direct(), own: map[string]bool{}}
	for i, m := range list {
		if errs[i] == nil {
			errs[i] = t.mount(m, sources[i])
		}
		if errs[i] != nil && !m.Optional {
			return fmt.Errorf("mount %s: %w", m.Target, errs[i])
		}
	}
	return t.seal()
}

// openSource opens the source of a mount as root, or as the user if a file server denies root.
func openSource(path string, user *account.Account) (f *os.File, err error) {
	open := func() (err error) {
		f, err = os.OpenFile(path, unix.O_PATH, 0)
		return err
	}
	if err = open(); errors.Is(err, fs.ErrPermission) {
		err = user.Try(open)
	}
	return f, err
}

func (t *tree) mount(m Mount, source *os.File) error {
	info, err := source.Stat()
	if err != nil {
		return err
	}
	if err := t.makePoint(m, info.IsDir()); err != nil {
		return err
	}
	// The user can reach the target, whereas a file server may keep root out of its ancestors.
	if err := t.user.Try(func() error { return attach(m, source) }); err != nil {
		return err
	}
	delete(t.own, m.Target)
	return nil
}

// attach performs a mount whose target exists.
func attach(m Mount, source *os.File) error {
	if err := bind(pathOf(source), m.Target); err != nil {
		return err
	}
	if !m.ReadOnly {
		return nil
	}
	if unix.MountSetattr(unix.AT_FDCWD, m.Target, unix.AT_RECURSIVE, &unix.MountAttr{Attr_set: unix.MOUNT_ATTR_RDONLY}) == nil {
		return nil
	}
	// Before Linux 5.12, mounts below the target stay writable.
	if err := remountReadOnly(m.Target); err != nil {
		return errors.Join(err, unix.Unmount(m.Target, unix.MNT_DETACH))
	}
	return nil
}

func bind(source, target string) error {
	return unix.Mount(source, target, "", unix.MS_BIND|unix.MS_REC, "")
}

func remountReadOnly(path string) error {
	var s unix.Statfs_t
	if err := unix.Statfs(path, &s); err != nil {
		return err
	}
	// A user namespace may not clear these flags. Their ST_ and MS_ values are equal.
	kept := uintptr(s.Flags) & (unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC)
	return unix.Mount("", path, "", unix.MS_REMOUNT|unix.MS_BIND|unix.MS_RDONLY|kept, "")
}

// pathOf returns a path that leads to an open file even after a mount has hidden it.
func pathOf(f *os.File) string { return proc.FDPath(f.Fd()) }
