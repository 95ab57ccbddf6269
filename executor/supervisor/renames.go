package supervisor

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
)

// RenamesFile is where a supervisor notes what its job has renamed into its checkpoint directory.
const RenamesFile = "renames.json"

// KeptRenames is how many names the notes hold: more than a job finishes between two looks of the daemon, and few enough
// to write anew each time.
const KeptRenames = 64

// checkpointVar names the directory in the job's environment.
const checkpointVar = "CVLAB_CKPT_DIR"

// Renames are the newest names that a job has renamed into its checkpoint directory, the oldest first. Only a rename is
// noted, since only it says that what has the name is whole. The supervisor notes them because it is there when the daemon is not.
type Renames struct {
	Version int      `json:"version"`
	Count   uint64   `json:"count"` // all that were seen
	Newest  []Rename `json:"newest"`
}

// Rename is one name, with the number of its newest rename, counted from 1.
type Rename struct {
	N    uint64 `json:"n"`
	Name string `json:"name"`
}

// Note adds a name. A name that is no text is left out.
func (r *Renames) Note(name string) {
	if name == "" || !utf8.ValidString(name) {
		return
	}
	r.Count++
	r.Newest = slices.DeleteFunc(r.Newest, func(o Rename) bool { return o.Name == name })
	r.Newest = append(r.Newest, Rename{N: r.Count, Name: name})
	if n := len(r.Newest) - KeptRenames; n > 0 {
		r.Newest = slices.Delete(r.Newest, 0, n)
	}
}

// WriteRenames replaces the notes of an attempt as a whole. They are not synced: no attempt outlives this boot.
func WriteRenames(dir string, r Renames) error {
	r.Version = Version
	data, err := seal(r, 0)
	if err != nil {
		return fmt.Errorf("write renames: %w", err)
	}
	return atomicfile.WriteCached(filepath.Join(dir, RenamesFile), data, 0o600)
}

// ReadRenames reads the notes of an attempt. An error wraps fs.ErrNotExist before the first rename, else ErrDamaged.
func ReadRenames(dir string) (Renames, error) {
	data, err := os.ReadFile(filepath.Join(dir, RenamesFile))
	if err != nil {
		return Renames{}, fmt.Errorf("read renames: %w", err)
	}
	return DecodeRenames(data)
}

// DecodeRenames reads the bytes of renames.json. Errors wrap ErrDamaged.
func DecodeRenames(data []byte) (Renames, error) {
	var r Renames
	if err := unseal(data, &r); err != nil {
		return Renames{}, fmt.Errorf("decode renames: %w", err)
	}
	if r.Version != Version || len(r.Newest) > KeptRenames {
		return Renames{}, fmt.Errorf("decode renames: %w: invalid version or length", ErrDamaged)
	}
	last := uint64(0)
	for _, one := range r.Newest {
		if one.N <= last || one.N > r.Count || one.Name == "" || strings.ContainsAny(one.Name, "/\x00") || one.Name == "." || one.Name == ".." {
			return Renames{}, fmt.Errorf("decode renames: %w: %q at %d", ErrDamaged, one.Name, one.N)
		}
		last = one.N
	}
	return r, nil
}

// renames watches one directory. fsnotify would not do: it reports a rename into place and the creation of a file that is
// yet to be written as the same event.
type renames struct {
	f     *os.File // the inotify instance
	watch string   // the directory
	store func(Renames)
	log   *slog.Logger
	known Renames
}

// noteRenames begins to note renames, before the job's first instruction, and gives a function that ends it when all that
// have happened are noted. Where inotify cannot be had, mostly since all watches are taken, the directory is looked at instead.
func (s *standing) noteRenames() func() {
	dir := s.pathIn(checkpointVar)
	if dir == "" {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	if r, err := s.watchRenames(dir); err == nil {
		running.Go(func() { r.run(ctx) })
	} else {
		s.log.Info("could not watch the checkpoint directory; polling it every few seconds", "error", err)
		running.Go(func() { (&lookedRenames{dir: dir, seen: map[string]stamp{}}).run(ctx, s.storeRenames) })
	}
	return func() {
		cancel()
		running.Wait()
	}
}

func (s *standing) watchRenames(dir string) (*renames, error) {
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		return nil, fmt.Errorf("watch checkpoints: %w", err)
	}
	r := &renames{f: os.NewFile(uintptr(fd), "inotify"), watch: dir, store: s.storeRenames, log: s.log}
	if err := r.add(); err != nil {
		return nil, errors.Join(err, r.f.Close())
	}
	return r, nil
}

// add watches the directory that has the name now. A job may have replaced it.
func (r *renames) add() error {
	err := fsutil.WithFD(r.f, func(fd int) error {
		_, err := unix.InotifyAddWatch(fd, r.watch, unix.IN_MOVED_TO|unix.IN_MOVE_SELF|unix.IN_ONLYDIR|unix.IN_DONT_FOLLOW)
		return err
	})
	if err != nil {
		return fmt.Errorf("watch checkpoints: %w", err)
	}
	return nil
}

// calm is the least time between two writes of the notes: a job that renames a thousand files a second costs ten writes.
const calm = 100 * time.Millisecond

// run notes until ctx ends, and then what has happened up to then.
func (r *renames) run(ctx context.Context) {
	defer r.f.Close()
	stop := context.AfterFunc(ctx, func() { _ = r.f.SetReadDeadline(time.Unix(1, 0)) })
	defer stop()
	buf := make([]byte, 4<<10)
	for {
		n, err := r.f.Read(buf)
		if err != nil {
			if ctx.Err() == nil {
				r.log.Error("watch checkpoints", "error", err)
			}
			break
		}
		lost := r.take(buf[:n])
		_ = backoff.Sleep(ctx, calm)
		lost = r.drain(buf) || lost
		r.store(r.known)
		for lost && ctx.Err() == nil && r.add() != nil {
			_ = backoff.Sleep(ctx, time.Second) // until the job has made the directory again
		}
	}
	r.drain(buf)
	r.store(r.known)
}

// drain takes what has happened already, without waiting.
func (r *renames) drain(buf []byte) (lost bool) {
	_ = fsutil.WithFD(r.f, func(fd int) error { // its error says that there is no more
		for {
			n, err := unix.Read(fd, buf)
			if err != nil || n <= 0 {
				return err
			}
			lost = r.take(buf[:n]) || lost
		}
	})
	return lost
}

// take reads events and says whether the directory is not watched any more.
func (r *renames) take(events []byte) (lost bool) {
	for name, mask := range changes(events) {
		if mask&unix.IN_MOVED_TO != 0 {
			r.known.Note(name)
		}
		lost = lost || mask&(unix.IN_IGNORED|unix.IN_MOVE_SELF) != 0
	}
	return lost
}

// changes reads what inotify tells: names, and what has happened to them.
func changes(events []byte) iter.Seq2[string, uint32] {
	return func(yield func(string, uint32) bool) {
		for len(events) >= unix.SizeofInotifyEvent {
			mask, size := binary.NativeEndian.Uint32(events[4:]), int(binary.NativeEndian.Uint32(events[12:]))
			events = events[unix.SizeofInotifyEvent:]
			if size > len(events) {
				return
			}
			name, _, _ := bytes.Cut(events[:size], []byte{0})
			if !yield(string(name), mask) {
				return
			}
			events = events[size:]
		}
	}
}

func (s *standing) storeRenames(known Renames) {
	if known.Count == 0 {
		return
	}
	if err := WriteRenames(s.path, known); err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.log.Error("record renamed checkpoints", "error", err) // the next rename writes these too
	}
}
