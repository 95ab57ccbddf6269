package powerloss

import (
	"context"
	"maps"
	"path"
	"slices"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// node serves one file to the kernel. Its exported methods implement the fs.Node interfaces of
// go-fuse. The kernel has already checked types and the existence of names, and it handles locks.
type node struct {
	fs.Inode
	volume *volume
	file   *file
}

// change performs one modification of the disk. If it succeeds, a crash point follows it.
func (n *node) change(op, name string, do func() syscall.Errno) syscall.Errno {
	n.volume.mu.Lock()
	defer n.volume.mu.Unlock()
	description := op + " " + path.Join(".", n.Path(n.Root()), name)
	if n.volume.fails(description) {
		if op == "fsync" {
			n.file.set(n.file.synced.resized(n.file.now.size))
		}
		return syscall.ENOSPC
	}
	errno := do()
	if errno == 0 {
		n.volume.changed(description)
	}
	return errno
}

func (f *file) describe(a *fuse.Attr) {
	c := f.now
	a.Ino = f.id
	a.Mode = c.mode
	a.Nlink = f.links
	a.Uid = c.uid
	a.Gid = c.gid
	a.Size = uint64(c.size)
	a.Blocks = uint64(len(c.pages)) * pageSize / 512
	a.Blksize = pageSize
	a.SetTimes(&c.modified, &c.modified, &c.modified)
}

func (n *node) child(ctx context.Context, f *file, out *fuse.EntryOut) *fs.Inode {
	f.describe(&out.Attr)
	return n.NewInode(ctx, &node{volume: n.volume, file: f}, fs.StableAttr{Mode: f.now.mode, Ino: f.id})
}

func (n *node) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	n.volume.mu.Lock()
	defer n.volume.mu.Unlock()
	f := n.file.names[name]
	if f == nil {
		return nil, syscall.ENOENT
	}
	return n.child(ctx, f, out), 0
}

func (n *node) Readdir(context.Context) (fs.DirStream, syscall.Errno) {
	n.volume.mu.Lock()
	defer n.volume.mu.Unlock()
	var list []fuse.DirEntry
	for _, name := range slices.Sorted(maps.Keys(n.file.names)) {
		f := n.file.names[name]
		list = append(list, fuse.DirEntry{Name: name, Mode: f.now.mode, Ino: f.id})
	}
	return fs.NewListDirStream(list), 0
}

func (n *node) current() *content {
	n.volume.mu.Lock()
	defer n.volume.mu.Unlock()
	return n.file.now
}

func (n *node) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	n.volume.mu.Lock()
	defer n.volume.mu.Unlock()
	n.file.describe(&out.Attr)
	return 0
}

func (n *node) Setattr(_ context.Context, _ fs.FileHandle, in *fuse.SetAttrIn, out *fuse.AttrOut) syscall.Errno {
	return n.change("setattr", "", func() syscall.Errno {
		c := *n.file.now
		if size, ok := in.GetSize(); ok {
			c = *c.resized(int64(size))
		}
		if mode, ok := in.GetMode(); ok {
			c.mode = c.mode&syscall.S_IFMT | mode
		}
		if uid, ok := in.GetUID(); ok {
			c.uid = uid
		}
		if gid, ok := in.GetGID(); ok {
			c.gid = gid
		}
		if at, ok := in.GetMTime(); ok {
			c.modified = at
		}
		n.file.set(&c)
		n.file.describe(&out.Attr)
		return 0
	})
}

// Statfs reports an empty disk of 1 TiB.
func (n *node) Statfs(_ context.Context, out *fuse.StatfsOut) syscall.Errno {
	const blocks = 1 << 40 / pageSize
	*out = fuse.StatfsOut{Bsize: pageSize, Frsize: pageSize, NameLen: 255, Blocks: blocks, Bfree: blocks, Bavail: blocks, Files: blocks, Ffree: blocks}
	return 0
}

// add creates a file. If its name becomes durable before its content, the file is empty.
func (n *node) add(ctx context.Context, name string, c content, out *fuse.EntryOut) (child *fs.Inode, errno syscall.Errno) {
	errno = n.change("create", name, func() syscall.Errno {
		if caller, ok := fuse.FromContext(ctx); ok {
			c.uid = caller.Uid
			c.gid = caller.Gid
		}
		c.modified = time.Now()
		n.volume.lastID++
		f := &file{id: n.volume.lastID, links: 1, now: &c, synced: &c, names: map[string]*file{}}
		n.file.names[name] = f
		n.file.lastNames = []string{name}
		child = n.child(ctx, f, out)
		return 0
	})
	return child, errno
}

func (n *node) Create(ctx context.Context, name string, _, mode uint32, out *fuse.EntryOut) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	child, errno := n.add(ctx, name, content{mode: mode | syscall.S_IFREG}, out)
	return child, nil, 0, errno
}

func (n *node) Mkdir(ctx context.Context, name string, mode uint32, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return n.add(ctx, name, content{mode: mode | syscall.S_IFDIR}, out)
}

func (n *node) Mknod(ctx context.Context, name string, mode, _ uint32, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return n.add(ctx, name, content{mode: mode}, out)
}

func (n *node) Symlink(ctx context.Context, target, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return n.add(ctx, name, content{mode: syscall.S_IFLNK | 0o777, target: target}, out)
}

func (n *node) Readlink(context.Context) ([]byte, syscall.Errno) {
	return []byte(n.current().target), 0
}

func (n *node) Link(ctx context.Context, target fs.InodeEmbedder, name string, out *fuse.EntryOut) (child *fs.Inode, errno syscall.Errno) {
	errno = n.change("link", name, func() syscall.Errno {
		f := target.(*node).file
		f.links++
		n.file.names[name] = f
		n.file.lastNames = []string{name}
		child = n.child(ctx, f, out)
		return 0
	})
	return child, errno
}

// unlink removes a name from the directory f, if it exists.
func (f *file) unlink(name string) syscall.Errno {
	if old := f.names[name]; old != nil {
		if len(old.names) > 0 {
			return syscall.ENOTEMPTY
		}
		old.links--
		delete(f.names, name)
		f.lastNames = []string{name}
	}
	return 0
}

func (n *node) Unlink(_ context.Context, name string) syscall.Errno {
	return n.change("remove", name, func() syscall.Errno { return n.file.unlink(name) })
}

func (n *node) Rmdir(ctx context.Context, name string) syscall.Errno { return n.Unlink(ctx, name) }

func (n *node) Rename(_ context.Context, name string, parent fs.InodeEmbedder, newName string, flags uint32) syscall.Errno {
	if flags&^unix.RENAME_NOREPLACE != 0 {
		return syscall.EINVAL
	}
	return n.change("rename", name, func() syscall.Errno {
		to := parent.(*node).file
		if errno := to.unlink(newName); errno != 0 {
			return errno
		}
		to.names[newName] = n.file.names[name]
		to.names[newName].parent = to
		delete(n.file.names, name)
		n.file.lastNames, to.lastNames = nil, nil
		n.file.lastNames = append(n.file.lastNames, name)
		// Within one directory, both count as one change.
		to.lastNames = append(to.lastNames, newName)
		return 0
	})
}

func (n *node) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) { return nil, 0, 0 }

func (n *node) Read(_ context.Context, _ fs.FileHandle, p []byte, off int64) (fuse.ReadResult, syscall.Errno) {
	return fuse.ReadResultData(n.current().read(p, off)), 0
}

func (n *node) Write(_ context.Context, _ fs.FileHandle, p []byte, off int64) (uint32, syscall.Errno) {
	return uint32(len(p)), n.change("write", "", func() syscall.Errno {
		n.file.set(n.file.now.written(p, off))
		n.file.from = off
		n.file.to = off + int64(len(p))
		return 0
	})
}

func (n *node) Allocate(_ context.Context, _ fs.FileHandle, off, size uint64, mode uint32) syscall.Errno {
	if mode != 0 {
		return syscall.EOPNOTSUPP
	}
	return n.change("fallocate", "", func() syscall.Errno {
		n.file.set(n.file.now.resized(max(n.file.now.size, int64(off+size))))
		return 0
	})
}

// Fsync is called for files and directories, and by the kernel after each write with O_SYNC.
func (n *node) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno {
	return n.change("fsync", "", func() syscall.Errno {
		n.file.sync()
		return 0
	})
}
