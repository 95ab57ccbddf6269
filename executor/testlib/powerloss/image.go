package powerloss

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"syscall"
)

// Loss specifies which unsynced changes a power cut discards. The kernel may write any of them
// early, so a missing sync that only orders two changes goes undetected if the cut always discards
// both.
type Loss int

const (
	// AllUnsynced discards every change that was not synced.
	AllUnsynced Loss = iota
	// UnsyncedData preserves all names, as after a commit of the file system's journal, and
	// discards the unsynced content of files.
	UnsyncedData
	// AllButLastWrite preserves all names, and the size and the last write of each file, as if the
	// disk had reordered the writes.
	AllButLastWrite
	// AllButLastName preserves only the last unsynced change of each directory.
	AllButLastName

	// Losses is the number of kinds of loss.
	Losses = iota
)

// String describes the loss for test failure messages.
func (l Loss) String() string {
	return [Losses]string{
		"all unsynced changes",
		"unsynced data but no names",
		"unsynced data but each file's last write",
		"all unsynced changes but each directory's last",
	}[l]
}

// file is a file, directory, link or socket, as it is now and as it was last synced.
type file struct {
	id          uint64
	links       uint32
	now, synced *content
	// reordered is the synced version plus the last write, which covers [from, to). It is nil until
	// needed.
	reordered *content
	from, to  int64

	names, syncedNames map[string]*file // of a directory
	parent             *file            // where it was last moved to
	lastNames          []string         // names that its last change created or removed
}

func (f *file) isDir() bool { return f.now.mode&syscall.S_IFMT == syscall.S_IFDIR }

func (f *file) set(c *content) {
	f.now = c
	f.reordered = nil
}

func (f *file) sync() {
	f.synced = f.now
	f.syncedNames = maps.Clone(f.names)
	f.reordered = nil
	f.from = 0
	f.to = 0
}

// after returns what remains of f after a power cut.
func (f *file) after(loss Loss) (*content, map[string]*file) {
	switch {
	case loss == AllUnsynced:
		return f.synced, f.syncedNames
	case loss == AllButLastName:
		names := map[string]*file{}
		maps.Copy(names, f.syncedNames)
		for _, name := range f.lastNames {
			names[name] = f.names[name]
			if names[name] == nil {
				delete(names, name)
			}
		}
		return f.synced, names
	case loss == UnsyncedData || f.now == f.synced || f.isDir():
		return f.synced, f.names
	case f.reordered == nil:
		f.reordered = f.synced.withLastWrite(f.now, f.from, f.to)
	}
	return f.reordered, nil
}

// hasLeft reports whether f is a directory that survives in a parent other than old. A moved file
// can retain both names, but no file system allows a directory to have two parents.
func (f *file) hasLeft(old *file, loss Loss) bool {
	if !f.isDir() || f.parent == nil || f.parent == old {
		return false
	}
	_, names := f.parent.after(loss)
	return slices.Contains(slices.Collect(maps.Values(names)), f)
}

// image is the state of a disk after a power cut. Directories precede their entries, and the root
// is first.
type image []entry

type entry struct {
	path    string
	id      uint64 // equal for hard links
	content *content
}

func imageOf(root *file, loss Loss) image {
	var all image
	var walk func(name string, f *file, above []*file)
	walk = func(name string, f *file, above []*file) {
		if slices.Contains(above, f) { // partially synced renames can form a cycle
			return
		}
		c, names := f.after(loss)
		all = append(all, entry{name, f.id, c})
		for _, child := range slices.Sorted(maps.Keys(names)) {
			if !names[child].hasLeft(f, loss) {
				walk(path.Join(name, child), names[child], append(above, f))
			}
		}
	}
	walk(".", root, nil)
	return all
}

// key returns a string that is equal for images with the same versions of the same files.
func (m image) key() string {
	var key []byte
	for _, e := range m {
		key = fmt.Appendf(key, "%q %p\n", e.path, e.content)
	}
	return string(key)
}

// tree returns the root of a disk that holds the image, all of it durable.
func (m image) tree() *file {
	byPath := map[string]*file{}
	byID := map[uint64]*file{}
	for i, e := range m {
		f := byID[e.id]
		if f == nil || f.isDir() {
			f = &file{id: uint64(i + 1), now: e.content, names: map[string]*file{}}
		}
		f.links++
		byPath[e.path], byID[e.id] = f, f
		if i > 0 {
			byPath[path.Dir(e.path)].names[path.Base(e.path)] = f
		}
	}
	for _, f := range byPath {
		f.sync()
	}
	return byPath["."]
}

// writeTo writes the image into the empty directory dir, without sockets and pipes.
func (m image) writeTo(dir string) error {
	written := map[uint64]string{}
	for _, e := range m[1:] {
		name := filepath.Join(dir, e.path)
		c := e.content
		var err error
		switch kind := c.mode & syscall.S_IFMT; {
		case kind == syscall.S_IFDIR:
			err = os.Mkdir(name, fs.FileMode(c.mode).Perm())
		case kind == syscall.S_IFLNK:
			err = os.Symlink(c.target, name)
		case kind == syscall.S_IFREG && written[e.id] != "":
			err = os.Link(written[e.id], name)
		case kind == syscall.S_IFREG:
			written[e.id] = name
			err = writeFile(name, c)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func writeFile(name string, c *content) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	for i, page := range c.pages {
		if page != nil && err == nil {
			_, err = f.WriteAt(page[:], int64(i)*pageSize)
		}
	}
	return errors.Join(err, f.Truncate(c.size), f.Chmod(fs.FileMode(c.mode).Perm()), f.Close(),
		os.Chtimes(name, c.modified, c.modified))
}
