package trees

import (
	"context"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

// snapshotter fills a copy from an original on this machine.
type snapshotter struct {
	in      *Incoming
	reader  *Reader
	dir     string
	noClone atomic.Bool // the file systems do not support reflinks
}

// copyOriginal makes a copy of t from dir, and returns the bytes that it shares with no other.
func (c *Cache) copyOriginal(ctx context.Context, t *tree, dir string, progress func(Progress)) (int64, error) {
	in, err := c.Receive(ctx, t.ID)
	if err != nil {
		return 0, err
	}
	defer in.Close()
	reader, err := c.NewReader(ctx, t.ID)
	if err != nil {
		return 0, err
	}
	defer reader.Close()
	s := &snapshotter{in: in, reader: reader, dir: dir}
	wants := in.Missing()
	var next atomic.Int64
	var reporting sync.Mutex
	group, groupCtx := errgroup.WithContext(ctx)
	for range workers() {
		group.Go(func() (err error) {
			var buf []byte
			for i := int(next.Add(1)) - 1; i < len(wants); i = int(next.Add(1)) - 1 {
				if buf, err = s.copyPiece(groupCtx, wants[i], buf[:0]); err != nil {
					return err
				}
				if progress != nil {
					reporting.Lock()
					progress(in.Progress())
					reporting.Unlock()
				}
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return 0, err
	}
	return in.stored, in.Commit(ctx)
}

func (s *snapshotter) copyPiece(ctx context.Context, w Want, buf []byte) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	parts, err := s.in.layout.parts(w.Piece)
	if err != nil {
		return nil, err
	}
	if parts[0].file.isLarge() && s.clone(ctx, parts) {
		return buf, s.in.gotPiece(w.Piece)
	}
	parts = without(parts, w.Skip)
	s.in.tree.readSaved(parts)
	if buf, err = s.reader.readOriginal(ctx, &s.in.tree.Header, s.dir, parts, buf); err != nil {
		return nil, err
	}
	return buf, s.in.writeVerified(w.Piece, parts, buf)
}

// clone tries to reflink a block. The content is not read, so the file must still have the stamp
// with which it was hashed.
func (s *snapshotter) clone(ctx context.Context, block []part) bool {
	if s.noClone.Load() {
		return false
	}
	t := s.in.tree
	p := &block[0]
	want := s.reader.stampsOf(&t.Header, s.dir).of(block)(p)
	owner, err := s.in.cache.accountOf(ctx, t.Owner)
	if err != nil || want == (stamp{}) {
		return false
	}
	to, err := openAt(s.in.root, p.file.path, unix.O_WRONLY|unix.O_CREAT|unix.O_NOFOLLOW, partialMode)
	if err != nil {
		return false
	}
	defer closeFD(to)
	var st unix.Stat_t
	err = as(owner, func() error {
		from, err := openAt(unix.AT_FDCWD, join(s.dir, p.file.path), readFlags, 0)
		if err != nil {
			return err
		}
		defer closeFD(from)
		r := unix.FileCloneRange{Src_fd: int64(from), Src_offset: uint64(p.offset), Src_length: uint64(p.length), Dest_offset: uint64(p.offset)}
		if err := unix.IoctlFileCloneRange(to, &r); err != nil {
			s.noClone.Store(true)
			return err
		}
		return fstat(from, &st)
	})
	return err == nil && stampOf(&st) == want
}
