package trees

import (
	"context"
	"errors"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/executor/account"
)

// copier copies single files into the cache, and verifies them. One with an owner must be closed.
type copier struct {
	owner    *account.Account // who opens the sources
	progress func()           // may be nil

	calls   chan func() error // to the owner's thread, which would be slow to start for each file
	results chan error
	buf     []byte
}

func (c *copier) asOwner(call func() error) error {
	if c.owner == nil {
		return call()
	}
	if c.calls == nil {
		c.calls, c.results = make(chan func() error), make(chan error)
		go c.serve()
	}
	c.calls <- call
	return <-c.results
}

func (c *copier) serve() {
	defer close(c.results)
	err := as(c.owner, func() error {
		for call := range c.calls {
			c.results <- call()
		}
		return nil
	})
	for range c.calls {
		c.results <- err
	}
}

func (c *copier) close() {
	if c.calls != nil {
		close(c.calls)
		<-c.results //nolint:errcheck // it only waits until serve closes the channel
	}
}

// copy creates the file target with the content of e. It returns ErrChanged if source has other
// content.
func (c *copier) copy(ctx context.Context, e *entry, source, target string) (err error) {
	var from int
	err = c.asOwner(func() (err error) {
		from, err = openAt(unix.AT_FDCWD, source, readFlags, 0)
		return err
	})
	if err != nil {
		return readError(source, err)
	}
	defer closeFD(from)
	to, err := openAt(unix.AT_FDCWD, target, unix.O_RDWR|unix.O_CREAT|unix.O_EXCL, 0o600)
	if err != nil {
		return writeError(target, err)
	}
	defer func() { err = errors.Join(err, writeError(target, unix.Close(to))) }()
	cloned := e.holes == 0 && unix.IoctlFileClone(to, from) == nil
	if cloned {
		from = to
	}
	for i := range blockCount(e.size) {
		offset := int64(i) * PieceSize
		digest := e.digest
		if e.isLarge() {
			digest = e.block(i)
		}
		if e.isHole(digest) {
			continue
		}
		length := int(min(PieceSize, e.size-offset))
		c.buf = slices.Grow(c.buf[:0], length)[:length]
		if err := readFull(from, c.buf, offset); err != nil {
			return readError(source, err)
		}
		if store.Sum(c.buf) != digest {
			return &Error{Err: ErrChanged, Path: source}
		}
		if !cloned {
			err = writeError(target, writeContent(to, e, c.buf, offset))
		}
		if err := errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		if c.progress != nil {
			c.progress()
		}
	}
	return writeError(target, unix.Ftruncate(to, e.size))
}
