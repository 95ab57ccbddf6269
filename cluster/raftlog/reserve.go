package raftlog

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
)

// reserve is a file that only takes up space. It is released in portions, and only for the node's
// own writes, because jobs and other programs would fill whatever is free.
type reserve struct {
	path string
	size int64
	mu   sync.Mutex
}

// portions is the number of steps in which a reserve is released.
const portions = 8

func newReserve(dir string, size int64) *reserve {
	return &reserve{path: filepath.Join(dir, "reserve"), size: size}
}

func (r *reserve) portion() int64 { return r.size / portions }

// left returns the current size of the file.
func (r *reserve) left() int64 {
	info, err := os.Stat(r.path)
	if err != nil {
		return 0
	}
	return info.Size()
}

// held reports whether nothing of the reserve is released.
func (r *reserve) held() bool { return r.left() >= r.size }

// grow takes up to some bytes back.
func (r *reserve) grow(bytes int64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	f, err := os.OpenFile(r.path, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("create the reserve file: %w", err)
	}
	before := r.left()
	if err = fill(f, before, min(r.size, before+bytes)); err != nil {
		err = errors.Join(err, f.Truncate(before))
	}
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return fmt.Errorf("create the reserve file: %w", err)
	}
	return nil
}

// fill extends a file with real blocks. Where the file system cannot promise them, it writes random
// data, because zeros might be stored as a hole.
func fill(f *os.File, from, to int64) error {
	err := allocate(f, to)
	if !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	source := rand.NewChaCha8([32]byte{})
	block := make([]byte, 1<<20)
	for at := from; at < to; at += int64(len(block)) {
		block = block[:min(int64(len(block)), to-at)]
		_, _ = source.Read(block) // it never fails
		if _, err := f.WriteAt(block, at); err != nil {
			return err
		}
	}
	return nil
}

// release frees one portion, unless no more than keep portions are left.
func (r *reserve) release(keep int64) (freed bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	left := r.left()
	if left <= keep*r.portion() {
		return false, nil
	}
	if err = os.Truncate(r.path, max(0, left-r.portion())); noSpace(err) && keep == 0 {
		err = os.Remove(r.path) // a copy-on-write file system needs space to truncate
	}
	return err == nil, err
}
