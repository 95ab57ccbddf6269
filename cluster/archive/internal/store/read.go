package store

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sort"
	"sync"
)

// File reads content from its chunks; each is checked as a whole before a byte of it is given. It may be used by many at once.
type File struct {
	get   func(Span) ([]byte, error)
	parts []Part
	ends  []int64 // where each part ends

	mu    sync.Mutex
	at    int64  // of Read and Seek
	held  int    // which part is in chunk, -1 if none
	chunk []byte // the last one that was read
}

// Read opens content.
func (s *Store) Read(c Content) (*File, error) {
	parts, err := s.Parts(c)
	if err != nil {
		return nil, err
	}
	get := func(span Span) ([]byte, error) { return s.Get(span.Digest) }
	f := &File{get: get, parts: parts, ends: make([]int64, len(parts)), held: -1}
	end := int64(0)
	for i, p := range parts {
		end += int64(p.Size)
		f.ends[i] = end
	}
	return f, nil
}

// Reopen returns an independent reader of the same content.
func (f *File) Reopen() *File { return f.From(f.get) }

// From is like Reopen, but takes the chunks from get, which must verify them. A chunk need only be
// valid until the next call.
func (f *File) From(get func(Span) ([]byte, error)) *File {
	return &File{get: get, parts: f.parts, ends: f.ends, held: -1}
}

// Parts gives the chunks of some content, in order.
func (s *Store) Parts(c Content) ([]Part, error) {
	if c.Size == 0 {
		return nil, nil
	}
	if !c.List {
		if c.Size > MaxChunk {
			return nil, fmt.Errorf("read %s: %w: %d bytes in one chunk", c.Digest, ErrDamaged, c.Size)
		}
		return []Part{{c.Digest, int(c.Size)}}, nil
	}
	data, err := s.Get(c.Digest)
	if err != nil {
		return nil, err
	}
	return DecodeParts(data, c.Size)
}

// Size gives the length in bytes.
func (f *File) Size() int64 {
	if len(f.ends) == 0 {
		return 0
	}
	return f.ends[len(f.ends)-1]
}

// ReadAt implements io.ReaderAt.
func (f *File) ReadAt(p []byte, at int64) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.readLocked(p, at)
}

func (f *File) readLocked(p []byte, at int64) (int, error) {
	if at < 0 {
		return 0, fmt.Errorf("read at %d: %w", at, fs.ErrInvalid)
	}
	done := 0
	for done < len(p) {
		i := sort.Search(len(f.ends), func(i int) bool { return f.ends[i] > at })
		if i == len(f.ends) {
			return done, io.EOF
		}
		if f.held != i {
			f.held = -1
			chunk, err := f.get(Span{f.parts[i], f.ends[i] - int64(f.parts[i].Size)})
			if err == nil && len(chunk) != f.parts[i].Size {
				err = fmt.Errorf("read chunk %s: %w: size mismatch", f.parts[i].Digest, ErrDamaged)
			}
			if err != nil {
				return done, err
			}
			f.held, f.chunk = i, chunk
		}
		n := copy(p[done:], f.chunk[at-(f.ends[i]-int64(len(f.chunk))):])
		done += n
		at += int64(n)
	}
	return done, nil
}

// Read implements io.Reader.
func (f *File) Read(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(p) == 0 {
		return 0, nil
	}
	n, err := f.readLocked(p, f.at)
	f.at += int64(n)
	if n > 0 && errors.Is(err, io.EOF) {
		err = nil
	}
	return n, err
}

// Seek implements io.Seeker.
func (f *File) Seek(offset int64, whence int) (int64, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch whence {
	case io.SeekCurrent:
		offset += f.at
	case io.SeekEnd:
		offset += f.Size()
	}
	if offset < 0 {
		return f.at, fmt.Errorf("seek to %d: %w", offset, fs.ErrInvalid)
	}
	f.at = offset
	return offset, nil
}

// Close lets go of the memory.
func (f *File) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.held, f.chunk = -1, nil
	return nil
}
