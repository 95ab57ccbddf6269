package powerloss

import (
	"slices"
	"time"
)

const pageSize = 4096

// content is one version of a file. Versions are immutable and share their unchanged pages, so an
// image of the disk copies no data.
type content struct {
	pages    []*[pageSize]byte // nil is a hole
	size     int64
	mode     uint32 // type and permissions
	uid, gid uint32
	modified time.Time
	target   string // of a symbolic link
}

// read fills p from offset off, and returns the part of p that is within the file.
func (c *content) read(p []byte, off int64) []byte {
	p = p[:max(0, min(int64(len(p)), c.size-off))]
	for rest := p; len(rest) > 0; {
		n := min(len(rest), pageSize-int(off%pageSize))
		if page := c.pages[off/pageSize]; page != nil {
			copy(rest[:n], page[off%pageSize:])
		} else {
			clear(rest[:n])
		}
		rest = rest[n:]
		off += int64(n)
	}
	return p
}

// resized returns a version with the given size.
func (c *content) resized(size int64) *content {
	next := *c
	next.size = size
	next.modified = time.Now()
	next.pages = make([]*[pageSize]byte, (size+pageSize-1)/pageSize)
	copy(next.pages, c.pages)
	if size < c.size && size%pageSize != 0 {
		clear(next.ownPage(size / pageSize)[size%pageSize:])
	}
	return &next
}

// written returns a version with p at offset off.
func (c *content) written(p []byte, off int64) *content {
	next := c.resized(max(c.size, off+int64(len(p))))
	for len(p) > 0 {
		n := copy(next.ownPage(off / pageSize)[off%pageSize:], p)
		p = p[n:]
		off += int64(n)
	}
	return next
}

// ownPage replaces page i with a copy, which may be modified until the version is published.
func (c *content) ownPage(i int64) []byte {
	page := new([pageSize]byte)
	if c.pages[i] != nil {
		*page = *c.pages[i]
	}
	c.pages[i] = page
	return page[:]
}

// withLastWrite returns c with the size of now, and the pages of now that cover [from, to).
func (c *content) withLastWrite(now *content, from, to int64) *content {
	next := c.resized(now.size)
	end := min((to+pageSize-1)/pageSize, int64(len(now.pages)))
	start := min(from/pageSize, end)
	next.pages = slices.Replace(next.pages, int(start), int(end), now.pages[start:end]...)
	return next
}
