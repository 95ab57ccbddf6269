package trees

import (
	"context"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
)

// This file fills a new copy from other local trees. Whatever fails to be read stays missing.

// linkLocal hard-links the files that other copies have.
func (in *Incoming) linkLocal(ctx context.Context, x *localIndex) error {
	if len(x.slots) == 0 {
		return nil
	}
	files := cursor{root: in.root}
	defer files.close()
	for _, s := range in.layout.spans {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := in.linkSpan(x, &files, &s); err != nil {
			return err
		}
	}
	return nil
}

func (in *Incoming) linkSpan(x *localIndex, files *cursor, s *span) error {
	var lacking []int
	for piece := s.piece; piece < s.piece+s.pieces(); piece++ {
		if in.lacks(piece, -1) {
			lacking = append(lacking, piece)
		}
	}
	if len(lacking) == 0 {
		return nil
	}
	if s.large != nil {
		// Replacing a file that has some blocks could lose them, so copyLocal completes it instead.
		if len(lacking) < s.pieces() || !in.link(x, files, s.large) {
			return nil
		}
		for _, piece := range lacking {
			if err := in.gotPiece(piece); err != nil {
				return err
			}
		}
		return nil
	}
	parts, err := in.layout.parts(s.piece)
	for i := 0; err == nil && i < len(parts); i++ {
		if in.link(x, files, parts[i].file) {
			err = in.gotPart(s.piece, i, parts[i].length)
		}
	}
	return err
}

func (in *Incoming) link(x *localIndex, files *cursor, e *entry) bool {
	if e.linkDistance > 0 {
		return false
	}
	for c := range x.find(e.digest, e.path) {
		if !c.base.Copy || c.mode != e.copyMode() {
			continue
		}
		var st unix.Stat_t
		fromDir, from, err := c.base.files.at(c.path)
		if err != nil || lstatAt(fromDir, from, &st) != nil || !canStandFor(&st, e) || !untouched(&st, c.mtime, c.base.sealed) {
			continue
		}
		// Files that merely have the same content stay separate, and sparse files stay sparse.
		if x.taken.has(st.Ino) || (e.holes > 0 && !isSparse(&st)) {
			continue
		}
		if st.Mtim.Nano() != e.mtime && in.tree.Kind == Dataset {
			if !isRoot() { // only a stub could show the right time
				continue
			}
			if !in.retimed {
				in.retimed = os.WriteFile(in.tree.path(retimedFile), nil, 0o600) == nil
			}
		}
		dir, name, err := files.at(e.path)
		if err == nil && replacing(dir, name, func() error { return unix.Linkat(fromDir, from, dir, name, 0) }) == nil {
			x.taken.add(st.Ino)
			in.mixed = in.mixed || st.Mode&0o777 != c.mode
			if !c.base.linked {
				c.base.linked = true
				in.linked = append(in.linked, c.base.ID)
			}
			return true
		}
	}
	return false
}

// copyLocal copies what cannot be linked: files of originals, files with other metadata, and the
// unchanged blocks of large files.
func (in *Incoming) copyLocal(ctx context.Context, x *localIndex) error {
	if len(x.slots) == 0 {
		return nil
	}
	files := cursor{root: in.root}
	defer files.close()
	var buf []byte
	for _, w := range in.Missing() {
		if err := ctx.Err(); err != nil {
			return err
		}
		parts, err := in.layout.parts(w.Piece)
		if err != nil {
			return err
		}
		buf = slices.Grow(buf[:0], w.Bytes)
		for i, data := range in.readLocal(ctx, x, parts, w.Skip, buf) {
			if data == nil {
				continue
			}
			if err := in.writePart(&files, &parts[i], data); err != nil {
				return err
			}
			if err := in.gotPart(w.Piece, i, len(data)); err != nil {
				return err
			}
		}
	}
	return nil
}

// readLocal returns the verified content of each part, or nil for those that are skipped or not
// found. The results use the capacity of buf.
func (in *Incoming) readLocal(ctx context.Context, x *localIndex, parts []part, skip Bitmap, buf []byte) [][]byte {
	type request struct {
		candidate
		part int
		data []byte
	}
	content := make([][]byte, len(parts))
	read := func(files *cursor, r request) bool {
		var st unix.Stat_t
		if content[r.part] == nil && readAt(files, r.path, r.data, r.offset, &st) == nil && store.Sum(r.data) == parts[r.part].digest {
			content[r.part] = r.data
		}
		return content[r.part] != nil
	}
	// Originals are read together, because switching accounts takes a thread.
	originals := map[*base][]request{}
	for i, p := range parts {
		if skip.Has(i) {
			continue
		}
		data := buf[len(buf) : len(buf)+p.length]
		buf = buf[:len(buf)+p.length]
		for c := range x.find(p.digest, p.file.path) {
			if r := (request{c, i, data}); !c.base.Copy {
				originals[c.base] = append(originals[c.base], r)
			} else if read(&c.base.files, r) {
				break
			}
		}
	}
	for b, requests := range originals {
		owner, err := in.cache.accountOf(ctx, b.Owner)
		if err != nil {
			continue
		}
		_ = as(owner, func() error {
			root, err := openDir(b.Original)
			if err != nil {
				return err
			}
			defer closeFD(root)
			files := cursor{root: root}
			defer files.close()
			for _, r := range requests {
				read(&files, r)
			}
			return nil
		})
	}
	return content
}
