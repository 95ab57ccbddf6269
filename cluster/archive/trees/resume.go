package trees

import (
	"bytes"
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/proc"
)

// journalHeader is the length of the digest of the boot ID that starts progressFile. One byte per
// piece follows, which is 1 once the piece is written. Nothing is synced: within one boot the page
// cache makes the journal true, and after a reboot the pieces are verified.
const journalHeader = digestSize

// resume marks the pieces that an earlier attempt wrote, and starts a new journal.
func (in *Incoming) resume(ctx context.Context) error {
	path := in.tree.path(progressFile)
	boot := proc.BootID()
	header := store.Sum([]byte(boot))
	journal := make([]byte, journalHeader+in.layout.pieces)
	if old, err := os.ReadFile(path); err == nil && len(old) == len(journal) {
		journal = old
	}
	done := journal[journalHeader:]
	if boot == "" || !bytes.HasPrefix(journal, header[:]) {
		if err := in.verify(ctx, done); err != nil {
			return err
		}
	}
	if err := in.unlinkUnfinished(done); err != nil {
		return err
	}
	copy(journal, header[:])
	err := atomicfile.WriteCached(path, journal, 0o600)
	if err == nil {
		in.journal, err = os.OpenFile(path, os.O_WRONLY, 0)
	}
	if err != nil {
		return writeError(path, err)
	}
	in.cache.mu.Lock()
	clear(in.tree.have)
	in.cache.mu.Unlock()
	for piece, state := range done {
		if state == 1 {
			in.markPresent(piece)
		}
	}
	return nil
}

// verify clears the pieces that did not reach the disk.
func (in *Incoming) verify(ctx context.Context, done []byte) error {
	files := cursor{root: in.root}
	defer files.close()
	var buf []byte
	for piece, state := range done {
		if state != 1 {
			continue
		}
		parts, err := in.layout.parts(piece)
		if err := errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		for _, p := range parts {
			if p.implied() {
				continue
			}
			buf = slices.Grow(buf[:0], p.length)[:p.length]
			var st unix.Stat_t
			if readAt(&files, p.file.path, buf, p.offset, &st) != nil || store.Sum(buf) != p.digest ||
				(!p.file.isLarge() && !canStandFor(&st, p.file)) {
				done[piece] = 0
				break
			}
		}
	}
	return nil
}

// canStandFor reports whether a file with the right content also has the metadata that e needs.
// Write permissions are restored when they are needed.
// Python discards a compiled module if the time of its source differs.
func canStandFor(st *unix.Stat_t, e *entry) bool {
	keepsBytecodeValid := st.Mtim.Nano() == e.mtime || !strings.HasSuffix(e.path, ".py")
	return isRegular(st) && st.Size == e.size && st.Mode&0o7555 == e.copyMode()&0o555 && keepsBytecodeValid
}

// unlinkUnfinished removes large files that lack blocks but have their final mode. Such a file is a
// hard link into another copy, so no block may be written to it.
func (in *Incoming) unlinkUnfinished(done []byte) error {
	for _, s := range in.layout.spans {
		blocks := done[s.piece : s.piece+s.pieces()]
		if s.large == nil || bytes.Count(blocks, []byte{1}) == len(blocks) {
			continue
		}
		var st unix.Stat_t
		if lstatAt(in.root, s.large.path, &st) == nil && (st.Mode&0o777 != partialMode || st.Nlink > 1) {
			if err := unix.Unlinkat(in.root, s.large.path, 0); err != nil {
				return writeError(s.large.path, err)
			}
			clear(blocks)
		}
	}
	return nil
}
