package trees

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
)

const (
	// partialMode is the mode of a large file until Commit.
	partialMode = 0o600
	// fileOverhead estimates the space that a file takes beyond its size.
	fileOverhead = 2 << 10
)

// Incoming is a copy that is being filled. Missing, WritePiece and Progress are safe for concurrent
// use; Commit and Close must not overlap with WritePiece.
type Incoming struct {
	cache    *Cache
	tree     *tree
	layout   *layout
	root     int      // of the partial copy, or -1
	journal  *os.File // see resume.go
	umask    uint32   // the permissions that new files do not get
	mixed    bool     // some files may lack their write permissions; see modes.go
	retimed  bool     // retimedFile was written
	stored   int64    // the content that the copy does not share with others
	linked   []ID     // the trees with which the copy shares files
	complete bool
	closed   bool

	writing   [64]sync.Mutex // by piece, for duplicates
	writeback writeback

	mu      sync.Mutex
	missing []missing // by piece
	left    Progress  // the files and bytes in missing
}

// missing is what a piece still lacks.
type missing struct {
	skip  Bitmap // nil or its files that are present
	files int32  // only the last block of a large file counts as a file
	bytes int32
}

// Receive starts or resumes the copy of a tree whose manifest is here, and fills it with the
// content that other local trees have. It waits while another Incoming of the tree is open. If the
// copy is complete, nothing is missing and Commit does nothing.
func (c *Cache) Receive(ctx context.Context, id ID) (*Incoming, error) {
	t, err := c.hold(id)
	if err != nil {
		return nil, err
	}
	select {
	case t.receiving <- struct{}{}:
	case <-ctx.Done():
		c.release(t)
		return nil, ctx.Err()
	}
	in := &Incoming{cache: c, tree: t, root: -1}
	if err := in.open(ctx); err != nil {
		return nil, errors.Join(err, in.Close())
	}
	return in, nil
}

func (in *Incoming) open(ctx context.Context) (err error) {
	c := in.cache
	t := in.tree
	if in.layout, err = openLayout(t.path(manifestFile)); err != nil {
		return err
	}
	c.mu.Lock()
	in.complete = t.hasCopy
	if !in.complete {
		in.mixed = t.hasPartial
		t.hasPartial = true
		if t.have == nil {
			t.have = newBitmap(in.layout.pieces)
		}
	}
	c.mu.Unlock()
	if in.complete {
		return nil
	}
	in.wantAll()
	total := in.lackingRoom()
	// Even the directories need space, so a disk that is already full must be cleared first.
	if err := in.prepare(ctx); errors.Is(err, ErrNoSpace) && c.cfg.MakeRoom != nil {
		if err := c.cfg.MakeRoom(ctx, t.Summary, in.need()); err != nil {
			return err
		}
		if err := in.prepare(ctx); err != nil {
			return err
		}
	} else if err != nil {
		return err
	}
	written := total - in.lackingRoom()
	in.reserve(written)
	local, err := c.indexLocal(ctx, t, in.left.Bytes > 0)
	if err != nil {
		return err
	}
	defer local.close()
	if err := in.linkLocal(ctx, local); err != nil {
		return err
	}
	if err := in.skipImplied(ctx); err != nil {
		return err
	}
	in.stored = in.lackingRoom()
	need := in.need()
	if c.cfg.MakeRoom != nil && need > 0 {
		if err := c.cfg.MakeRoom(ctx, t.Summary, need); err != nil {
			return err
		}
	}
	if err := c.checkFree(need); err != nil {
		return err
	}
	in.reserve(written + need)
	return in.copyLocal(ctx, local)
}

func (in *Incoming) need() int64 { return in.lackingRoom() + in.left.Files*fileOverhead }

// lackingRoom returns the room that the missing content takes at most.
func (in *Incoming) lackingRoom() (room int64) {
	for _, s := range in.layout.spans {
		var bytes int64
		for _, m := range in.missing[s.piece : s.piece+s.pieces()] {
			bytes += int64(m.bytes)
		}
		room += min(bytes, s.room)
	}
	return room
}

// skipImplied marks holes and further hard links as present. Commit creates them.
func (in *Incoming) skipImplied(ctx context.Context) error {
	for piece := range in.layout.pieces {
		if s := in.layout.spanOf(piece); s.room == s.bytes {
			continue
		}
		parts, err := in.layout.parts(piece)
		for i := 0; err == nil && i < len(parts); i++ {
			if parts[i].implied() && in.lacks(piece, i) {
				err = in.gotPart(piece, i, parts[i].length)
			}
		}
		if err := errors.Join(err, ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// reserve sets the size with which the copy counts in Usage until Close.
func (in *Incoming) reserve(bytes int64) {
	in.cache.mu.Lock()
	defer in.cache.mu.Unlock()
	in.tree.space.set(bytes)
}

func (in *Incoming) wantAll() {
	in.missing = make([]missing, 0, in.layout.pieces)
	for _, s := range in.layout.spans {
		for left := s.bytes; left > PieceSize; left -= PieceSize {
			in.missing = append(in.missing, missing{bytes: PieceSize})
		}
		in.missing = append(in.missing, missing{files: int32(s.files), bytes: int32((s.bytes-1)%PieceSize + 1)})
		in.left.Files += int64(s.files)
		in.left.Bytes += s.bytes
	}
}

// prepare creates the directories, and finds the pieces that an earlier attempt wrote.
func (in *Incoming) prepare(ctx context.Context) (err error) {
	dir := in.tree.path(partialDir)
	if in.root < 0 {
		if err := makeDir(unix.AT_FDCWD, dir); err != nil {
			return writeError(dir, err)
		}
		if in.root, err = openDir(dir); err != nil {
			return writeError(dir, err)
		}
	}
	// Files may be writable by their group, so they must inherit neither another group nor an ACL.
	// These calls fail where the file system has no such thing.
	_ = os.Chown(dir, -1, os.Getegid())
	_ = unix.Removexattr(dir, "system.posix_acl_default")
	in.umask, err = umaskIn(dir)
	if err != nil {
		return writeError(dir, err)
	}
	err = in.layout.each(ctx, func(e *entry) error {
		if e.typ != typeDir {
			return nil
		}
		return writeError(e.path, makeDir(in.root, e.path))
	})
	if err != nil {
		return err
	}
	return in.resume(ctx)
}

// makeDir creates a writable directory. An interrupted Commit may have left it read-only.
func makeDir(parent int, path string) error {
	err := retry(func() error { return unix.Mkdirat(parent, path, 0o700) })
	if errors.Is(err, unix.EEXIST) {
		return unix.Fchmodat(parent, path, 0o700, 0)
	}
	return err
}

// umaskIn returns the permissions that new files in dir do not get. Most files need none of them,
// which saves a call for each.
func umaskIn(dir string) (uint32, error) {
	const name = ".cvlab-umask-8c1f52e7" // fixed, so that the next attempt removes what a kill left
	f, err := os.OpenFile(join(dir, name), os.O_RDONLY|os.O_CREATE, 0o777)
	if err != nil {
		return 0, err
	}
	defer discard(f)
	var st unix.Stat_t
	err = fstat(int(f.Fd()), &st)
	return 0o777 &^ st.Mode, err
}

// Pieces returns the number of pieces in the tree.
func (in *Incoming) Pieces() int { return in.layout.pieces }

// Missing returns the requests that would complete the copy, in order.
func (in *Incoming) Missing() []Want {
	in.mu.Lock()
	defer in.mu.Unlock()
	var wants []Want
	for piece, m := range in.missing {
		if m.bytes > 0 {
			wants = append(wants, Want{Piece: piece, Skip: slices.Clone(m.skip), Bytes: int(m.bytes)})
		}
	}
	return wants
}

// Progress returns how much of the tree is here.
func (in *Incoming) Progress() Progress {
	in.mu.Lock()
	defer in.mu.Unlock()
	t := in.tree
	return Progress{Files: t.Files - in.left.Files, TotalFiles: t.Files, Bytes: t.Bytes - in.left.Bytes, TotalBytes: t.Bytes, Copying: true}
}

// lacks reports whether a part of a piece is missing. With part -1, it asks about any part.
func (in *Incoming) lacks(piece, part int) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return piece < len(in.missing) && in.missing[piece].bytes > 0 && !in.missing[piece].skip.Has(part)
}

// gotPart records that one part of a piece is present.
func (in *Incoming) gotPart(piece, part, size int) error {
	in.mu.Lock()
	m := &in.missing[piece]
	if m.files <= 1 {
		in.mu.Unlock()
		return in.gotPiece(piece)
	}
	defer in.mu.Unlock()
	if m.skip == nil {
		m.skip = newBitmap(int(m.files))
	}
	m.skip.add(part)
	m.files--
	m.bytes -= int32(size)
	in.left.Files--
	in.left.Bytes -= int64(size)
	return nil
}

// gotPiece records that a piece is present, for Readers and for the next attempt.
func (in *Incoming) gotPiece(piece int) error {
	if _, err := in.journal.WriteAt([]byte{1}, int64(journalHeader+piece)); err != nil {
		return writeError(in.journal.Name(), err)
	}
	in.markPresent(piece)
	return nil
}

func (in *Incoming) markPresent(piece int) {
	in.mu.Lock()
	in.left.Files -= int64(in.missing[piece].files)
	in.left.Bytes -= int64(in.missing[piece].bytes)
	in.missing[piece] = missing{}
	in.mu.Unlock()
	in.cache.mu.Lock()
	defer in.cache.mu.Unlock()
	in.tree.have.add(piece)
}

// WritePiece verifies and stores the response to a request from Missing. It returns ErrInvalid if
// the data is wrong, and ignores duplicates.
func (in *Incoming) WritePiece(w Want, data []byte) error {
	parts, err := in.layout.parts(w.Piece)
	if err != nil || !in.lacks(w.Piece, -1) {
		return err
	}
	for i := range parts {
		if w.Skip.Has(i) && in.lacks(w.Piece, i) {
			return invalid("the request for piece %d skips a missing file", w.Piece)
		}
	}
	parts = without(parts, w.Skip)
	if len(data) != sizeOf(parts) {
		return invalid("piece %d has %d bytes instead of %d", w.Piece, len(data), sizeOf(parts))
	}
	rest := data
	for _, p := range parts {
		if content := rest[:p.length]; store.Sum(content) != p.digest && (!p.file.isSharedMemory() || !isZero(content)) {
			return &Error{Err: ErrInvalid, Path: p.file.path}
		}
		rest = rest[p.length:]
	}
	if err := in.writeVerified(w.Piece, parts, data); err != nil {
		return err
	}
	return in.writeback.wrote(in.journal, parts)
}

// writeVerified stores all missing parts of a piece.
func (in *Incoming) writeVerified(piece int, parts []part, data []byte) error {
	lock := &in.writing[piece%len(in.writing)]
	lock.Lock()
	defer lock.Unlock()
	if !in.lacks(piece, -1) {
		return nil
	}
	if err := in.cache.checkFree(int64(len(data))); err != nil {
		return err
	}
	files := cursor{root: in.root}
	defer files.close()
	for i := range parts {
		p := &parts[i]
		if err := in.writePart(&files, p, data[:p.length]); err != nil {
			return err
		}
		data = data[p.length:]
	}
	return in.gotPiece(piece)
}

func (in *Incoming) writePart(files *cursor, p *part, data []byte) error {
	if !p.file.isLarge() {
		return writeError(p.file.path, in.writeFile(files, p.file, data))
	}
	fd, err := files.open(p.file.path, unix.O_WRONLY|unix.O_CREAT|unix.O_NOFOLLOW, partialMode)
	if err != nil {
		return writeError(p.file.path, err)
	}
	err = writeContent(fd, p.file, data, p.offset)
	// Start writing now, so that neither Commit nor the log's next sync waits for gigabytes.
	_ = unix.SyncFileRange(fd, p.offset, int64(len(data)), unix.SYNC_FILE_RANGE_WRITE)
	return writeError(p.file.path, errors.Join(err, unix.Close(fd)))
}

// writeFile creates a small file in four system calls.
func (in *Incoming) writeFile(files *cursor, e *entry, data []byte) error {
	dir, name, err := files.at(e.path)
	if err != nil {
		return err
	}
	var fd int
	err = replacing(dir, name, func() (err error) {
		fd, err = openAt(dir, name, unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL, e.copyMode())
		return err
	})
	if err != nil {
		return err
	}
	err = writeContent(fd, e, data, 0)
	if err == nil && e.copyMode()&in.umask != 0 {
		err = unix.Fchmod(fd, e.copyMode())
	}
	if err := errors.Join(err, unix.Close(fd)); err != nil {
		return err
	}
	return setMtime(dir, name, e.mtime)
}

// replacing calls create again after unlinking what an earlier attempt left. That file is never
// overwritten, because it may be a hard link into another copy.
func replacing(dir int, name string, create func() error) error {
	err := retry(create)
	if errors.Is(err, unix.EEXIST) {
		if err = unix.Unlinkat(dir, name, 0); err == nil {
			err = retry(create)
		}
	}
	return err
}

// Close releases the Incoming. An incomplete copy stays on disk for the next Receive.
func (in *Incoming) Close() error {
	if in.closed {
		return nil
	}
	in.closed = true
	var err error
	if in.layout != nil {
		err = in.layout.close()
	}
	if in.journal != nil {
		err = errors.Join(err, in.journal.Close())
	}
	if in.root >= 0 {
		closeFD(in.root)
		in.root = -1
		in.cache.sharingChanged(append(in.linked, in.tree.ID)...)
	}
	<-in.tree.receiving
	in.cache.release(in.tree)
	if err != nil {
		return fmt.Errorf("close the copy of tree %.12s: %w", in.tree.ID, err)
	}
	return nil
}
