package raftlog

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/mesh"
)

// lastIndexSize is the size of the file, in bytes: always the same, so that it is written in place by one call.
const lastIndexSize = 256

// noteLastIndex is what a write to the file is called among the operations on the disk.
const noteLastIndex = "record the last log index"

// LastIndexFile remembers outside of the log how far the log reaches, in DATA/raft/watermark. A log whose newest entries have
// vanished without a trace would else look whole. It is written without waiting for the disk, so after a power cut it is
// believed only if the stop before was clean; after kill -9 it is exact.
type LastIndexFile struct {
	file *os.File
	// trouble is told once if it cannot be written: it is a second proof, not the first.
	trouble func(error)
	// watched does what may hang on the disk, with somebody knowing: raft waits for it.
	watched func(name string, do func() error) error
	mu      sync.Mutex
	now     LastIndex
	failed  bool
}

// LastIndex is what a last-index file says.
type LastIndex struct {
	Boot  string `json:"boot"`
	Clean bool   `json:"clean"` // nobody has the log open
	Last  uint64 `json:"last"`  // index of the newest entry the log must have, 0 for none
	// Applied is an entry that was applied, and therefore committed: entries up to it never change. An older value is as true, so
	// it is believed whatever has ended the process.
	Applied uint64 `json:"applied,omitempty"`
	// At is when the replica at Applied was the newest state, in Unix seconds.
	At int64 `json:"at,omitempty"`
}

// asOf is At as a time, zero for none.
func (m LastIndex) AsOf() time.Time {
	if m.At == 0 {
		return time.Time{}
	}
	return time.Unix(m.At, 0)
}

// holds says whether the log cannot have less than the mark says.
func (m LastIndex) holds(boot string) bool { return m.Clean || m.Boot == boot && boot != "" }

func decodeLastIndex(text []byte) (LastIndex, error) {
	var m LastIndex
	body, sealed, err := mesh.Unseal(text)
	if err != nil {
		return m, err
	}
	if !sealed {
		return m, errors.New("missing checksum")
	}
	return m, json.Unmarshal(body, &m)
}

// readLastIndex gives the mark of a raft directory; found is false if there is none.
func readLastIndex(dir string) (m LastIndex, found bool, err error) {
	text, err := os.ReadFile(filepath.Join(dir, "watermark"))
	if errors.Is(err, fs.ErrNotExist) {
		return m, false, nil
	}
	if err == nil {
		m, err = decodeLastIndex(text)
	}
	if err != nil {
		return m, false, fmt.Errorf("read last-index file: %w", err)
	}
	return m, true, nil
}

// openLastIndex marks the log as open, durably: from here on an end without close is not clean.
func openLastIndex(dir, boot string, last uint64, trouble func(error)) (*LastIndexFile, error) {
	old, _, _ := readLastIndex(dir) // a damaged one says nothing
	file, err := os.OpenFile(filepath.Join(dir, "watermark"), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open last-index file: %w", err)
	}
	w := &LastIndexFile{file: file, trouble: trouble, now: LastIndex{Boot: boot, Last: last, Applied: old.Applied, At: old.At}}
	w.watched = func(_ string, do func() error) error { return do() }
	if err := errors.Join(w.write(), file.Truncate(lastIndexSize), file.Sync()); err != nil {
		return nil, errors.Join(fmt.Errorf("open last-index file: %w", err), file.Close())
	}
	return w, nil
}

// reach raises or lowers the mark to the newest entry, after it was stored.
func (w *LastIndexFile) reach(last uint64) { w.change(func(m *LastIndex) { m.Last = last }) }

// shrink lowers the mark before entries are deleted.
func (w *LastIndexFile) shrink(low, high uint64) {
	w.change(func(m *LastIndex) {
		if low <= m.Last && m.Last <= high {
			m.Last = max(low, 1) - 1
		}
	})
}

// NoteApplied notes how far the replica is, and when that was the newest state.
func (w *LastIndexFile) NoteApplied(applied uint64, at time.Time) {
	w.change(func(m *LastIndex) { m.Applied, m.At = max(m.Applied, applied), max(m.At, at.Unix()) })
}

// sync waits until the disk has what was noted. A failure is not told: the log is on the same disk, and says more.
func (w *LastIndexFile) sync() { _ = w.file.Sync() }

// Get gives what was noted last.
func (w *LastIndexFile) Get() LastIndex {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.now
}

func (w *LastIndexFile) change(f func(*LastIndex)) {
	_ = w.watched(noteLastIndex, func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		f(&w.now)
		if err := w.write(); err != nil && !w.failed {
			w.failed = true
			w.trouble(errors.Join(err, os.Remove(w.file.Name()))) // better none than a wrong one
		}
		return nil
	})
}

func (w *LastIndexFile) write() error {
	body, err := json.Marshal(w.now)
	if err != nil {
		return err
	}
	pad := lastIndexSize - len(mesh.Seal(body)) - 1
	if pad < 0 {
		return fmt.Errorf("write last-index file: %d bytes too long", -pad)
	}
	body = append(body, strings.Repeat(" ", pad)+"\n"...)
	_, err = w.file.WriteAt(mesh.Seal(body), 0)
	return err
}

// close notes a clean stop, durably. Call it when nothing writes to the log any more.
func (w *LastIndexFile) close() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.now.Clean = true
	if err := errors.Join(w.write(), w.file.Sync(), w.file.Close()); err != nil {
		return fmt.Errorf("close last-index file: %w", err)
	}
	return nil
}
