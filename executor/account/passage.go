package account

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

// Passage lets an account reach a directory below directories that it cannot enter, such as a
// node's data directory below /root. In a private mount namespace, each closed directory is covered
// with a read-only tmpfs that contains only the way to Dir. Nothing changes on disk, and the closed
// directories' other entries stay out of reach.
type Passage struct {
	// Dir is the destination, without symlinks.
	Dir string `json:"dir"`
	// Closed lists the covered directories. None of them contains another.
	Closed []string `json:"closed"`
	// Entries are created in the covers, in order.
	Entries []Entry `json:"entries"`
}

// Entry is a directory or, if Link is set, a symlink.
type Entry struct {
	Path string `json:"path"`
	Link string `json:"link,omitempty"`
}

// maxLinks is the kernel's limit of symlinks in one path.
const maxLinks = 40

// FindPassage returns the passage that the account needs in order to reach the absolute path dir,
// or nil if it needs none. The mode of dir itself is not considered.
func (a *Account) FindPassage(dir string) (*Passage, error) {
	if a == nil {
		return nil, nil
	}
	direct := a.Direct()
	found := func(path string) (ok bool, _ error) {
		err := direct.Do(func() { _, err := os.Stat(path); ok = !errors.Is(err, fs.ErrPermission) })
		return ok, err
	}
	if ok, err := found(dir); ok || err != nil {
		return nil, err
	}
	// Resolve the path as the kernel does, because a symlink may lead into a closed directory or
	// out of one.
	p := &Passage{Dir: "/"}
	links := 0
	for rest := strings.Split(dir, "/"); len(rest) > 0; {
		at := p.Dir
		name := rest[0]
		rest = rest[1:]
		p.Dir = filepath.Join(at, name)
		if name == "" || name == "." {
			continue
		}
		if !p.Hides(at) {
			if ok, err := found(at + "/."); err != nil {
				return nil, err
			} else if !ok {
				p.Closed = append(p.Closed, at)
			}
		}
		entry := Entry{Path: p.Dir}
		if link, err := os.Readlink(entry.Path); err == nil {
			links++
			if links > maxLinks {
				return nil, &fs.PathError{Op: "resolve", Path: dir, Err: unix.ELOOP}
			}
			entry.Link = link
			p.Dir = at
			if filepath.IsAbs(link) {
				p.Dir = "/"
			}
			rest = append(strings.Split(link, "/"), rest...)
		}
		if name != ".." && p.Hides(at) && !slices.Contains(p.Entries, entry) {
			p.Entries = append(p.Entries, entry)
		}
	}
	if len(p.Closed) == 0 { // its mode has just changed
		return nil, nil
	}
	return p, nil
}

// Direct returns the account without its passage.
func (a *Account) Direct() *Account {
	if a == nil || a.Passage == nil {
		return a
	}
	direct := *a
	direct.Passage = nil
	return &direct
}

// Hides reports whether path is a closed directory or lies below one. A nil Passage hides nothing.
func (p *Passage) Hides(path string) bool {
	return p != nil && slices.ContainsFunc(p.Closed, func(dir string) bool { return subpath.Within(path, dir) })
}

// enterPassage moves the calling thread to a new mount namespace with the account's passage, if it
// has one. Processes that the thread starts inherit the namespace. The goroutine must have locked
// its thread and must never unlock it.
func (a *Account) enterPassage() error {
	if a.Passage == nil {
		return nil
	}
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return fmt.Errorf("create a mount namespace: %w", err)
	}
	// As a slave, the namespace receives the machine's later mounts and exports none of its own.
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
		return fmt.Errorf("isolate the mount namespace: %w", err)
	}
	return a.MountPassage()
}

// MountPassage mounts the account's passage, if it has one, in the calling thread's mount
// namespace. That namespace must not export its mounts.
func (a *Account) MountPassage() error {
	if a == nil || a.Passage == nil {
		return nil
	}
	p := a.Passage
	dir, err := unix.Open(p.Dir, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("open %s: %w", p.Dir, err)
	}
	defer func() { _ = unix.Close(dir) }() // only a path
	const flags = unix.MS_NOSUID | unix.MS_NODEV
	for _, closed := range p.Closed {
		if err := unix.Mount("cvlab", closed, "tmpfs", flags, "mode=755"); err != nil {
			return fmt.Errorf("cover %s: %w", closed, err)
		}
	}
	for _, e := range p.Entries {
		if e.Link != "" {
			err = os.Symlink(e.Link, e.Path)
		} else if err = os.Mkdir(e.Path, 0o755); err == nil {
			err = os.Chmod(e.Path, 0o755) // regardless of the umask
		}
		if err != nil {
			return err
		}
	}
	if p.Hides(p.Dir) {
		if err := unix.Mount(proc.FDPath(dir), p.Dir, "", unix.MS_BIND|unix.MS_REC, ""); err != nil {
			return fmt.Errorf("mount %s: %w", p.Dir, err)
		}
	}
	for _, closed := range p.Closed {
		if err := unix.Mount("", closed, "", unix.MS_REMOUNT|unix.MS_BIND|unix.MS_RDONLY|flags, ""); err != nil {
			return fmt.Errorf("make the cover of %s read-only: %w", closed, err)
		}
	}
	return nil
}
