package term

import (
	"io"
	"sync"
	"time"
)

// Transfer shows the progress of one upload or download, with its speed and remaining time. It
// prints nothing unless its output is a terminal. It is safe for concurrent use.
//
// A Transfer is an io.Writer that counts bytes, for use with io.TeeReader and io.MultiWriter.
type Transfer struct {
	bar *Progress

	mu      sync.Mutex
	task    Task
	started time.Time
	skipped int64
	cleared bool
}

// NewTransfer returns a Transfer of total bytes that draws on w, usually standard error. A total of
// 0 means unknown. Call Clear before printing anything else.
func NewTransfer(w io.Writer, label string, total int64) *Transfer {
	bar := NewProgress(w)
	return &Transfer{bar: bar, task: Task{Label: label, Total: total}, started: bar.now()}
}

// Write counts len(b) bytes as transferred. It never fails.
func (t *Transfer) Write(b []byte) (int, error) {
	t.change(func() { t.task.Done += int64(len(b)) })
	return len(b), nil
}

// Skip counts n bytes that need no transfer, such as a file that is already up to date.
func (t *Transfer) Skip(n int64) {
	t.change(func() {
		t.task.Done += n
		t.skipped += n
	})
}

// Expect adds n bytes to the total.
func (t *Transfer) Expect(n int64) { t.change(func() { t.task.Total += n }) }

// Set replaces the number of transferred bytes and the total.
func (t *Transfer) Set(done, total int64) {
	t.change(func() {
		t.task.Done = done
		t.task.Total = total
	})
}

func (t *Transfer) change(apply func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.cleared || !t.bar.terminal {
		return
	}
	apply()
	if moved, elapsed := t.task.Done-t.skipped, t.bar.now().Sub(t.started); moved > 0 && elapsed > 0 {
		rate := float64(moved) / elapsed.Seconds()
		t.task.Note = Size(uint64(rate)) + "/s"
		t.task.Left = time.Duration(float64(max(t.task.Total-t.task.Done, 0)) / rate * float64(time.Second))
	}
	t.bar.Update(t.task)
}

// Hide erases the bar until the next change, so that something else can be printed.
func (t *Transfer) Hide() { t.bar.Clear() }

// Clear erases the bar for good. An HTTP client may still read a request's body afterward.
func (t *Transfer) Clear() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cleared = true
	t.bar.Clear()
}
