package supervisor

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/internal/pty"
	conversation "github.com/deveronica/cvlab/executor/terminal"
)

// Terminal configures the terminal of an attempt.
type Terminal struct {
	// Batch is set if nobody works at it, and it only exists for a program that needs one.
	Batch bool `json:"batch,omitempty"`
	// IdleLimit is how long the attempt may be idle before it is stopped. 0 means no limit.
	IdleLimit time.Duration `json:"idle_limit_ns,omitempty"`
}

// Interactive reports whether a user works at the terminal. t may be nil.
func (t *Terminal) Interactive() bool { return t != nil && !t.Batch }

// terminal is the master side of a job's pseudo-terminal. The job's screen output goes to its
// output file, and viewers read it from there, so none of it is held in memory and a reconnecting
// viewer resumes where it left off. While a viewer is attached, the job waits for it as it would
// for a local terminal, so that "yes" followed by Ctrl-C does not leave gigabytes of output to
// read.
type terminal struct {
	master *os.File
	slave  *os.File // held open, so the master outlives the job
	out    *os.File
	path   string // path of out, for readers
	log    *slog.Logger

	mu      sync.Mutex
	changed chan struct{} // closed and replaced when a field below changes
	size    int64         // size of the output
	viewers map[*viewer]struct{}
	used    time.Time // time of the last key press or output
	exit    *conversation.Exit
	over    bool // all of the job's processes have exited
	whole   bool // the output is complete

	ending sync.Once
	pumped sync.WaitGroup
}

// viewer is a client attached to the terminal.
type viewer struct {
	taken int64 // output offset that the viewer has acknowledged
}

// openTerminal creates a pseudo-terminal. The job's side is owned by the job's account.
func openTerminal(out *os.File, dir string, a *account.Account, log *slog.Logger) (*terminal, error) {
	info, err := out.Stat()
	if err != nil {
		return nil, fmt.Errorf("open a terminal: %w", err)
	}
	master, slave, err := pty.Open()
	if err != nil {
		return nil, fmt.Errorf("open a terminal: %w", err)
	}
	if a != nil {
		if err := slave.Chown(int(a.UID), int(a.GID)); err != nil {
			return nil, errors.Join(fmt.Errorf("open a terminal: %w", err), master.Close(), slave.Close())
		}
	}
	return &terminal{
		master: master, slave: slave, out: out, path: filepath.Join(dir, LogFile), log: log, size: info.Size(),
		changed: make(chan struct{}), viewers: map[*viewer]struct{}{}, used: time.Now(),
	}, nil
}

func (t *terminal) resize(rows, columns uint16) error { return pty.Resize(t.master, rows, columns) }

// redraw makes a full-screen program repaint by briefly changing the terminal's size.
func (t *terminal) redraw(rows, columns uint16) error {
	return errors.Join(t.resize(max(1, rows-1), columns), t.resize(rows, columns))
}

// start starts reading the job's terminal output.
func (t *terminal) start() { t.pumped.Go(t.run) }

func (t *terminal) run() {
	buffer := make([]byte, 32<<10)
	for {
		t.awaitViewers()
		n, err := t.master.Read(buffer)
		if n > 0 {
			t.show(buffer[:n], true)
		}
		if err != nil { // after end, once the output is drained
			break
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.whole = true
	t.tellLocked()
}

// awaitViewers blocks while any viewer is far behind. A viewer that accepts no data at all is
// disconnected by its own writer.
func (t *terminal) awaitViewers() {
	for {
		t.mu.Lock()
		behind := false
		for v := range t.viewers {
			behind = behind || t.size-v.taken > conversation.Window
		}
		changed := t.changed
		behind = behind && !t.over
		t.mu.Unlock()
		if !behind {
			return
		}
		<-changed
	}
}

// show puts text on the screen by appending it to the output.
func (t *terminal) show(text []byte, byJob bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n, err := t.out.Write(text)
	if err != nil {
		t.log.Warn("write terminal output", "error", err)
	}
	t.size += int64(n)
	if byJob {
		t.used = time.Now()
	}
	t.tellLocked()
}

func (t *terminal) tellLocked() {
	close(t.changed)
	t.changed = make(chan struct{})
}

// Write shows the supervisor's own lines, regardless of the cursor position.
func (t *terminal) Write(lines []byte) (int, error) {
	t.show(append([]byte("\r\n"), bytes.ReplaceAll(lines, []byte("\n"), []byte("\r\n"))...), false)
	return len(lines), nil
}

// use records activity in the job from outside this terminal.
func (t *terminal) use() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.used = time.Now()
}

func (t *terminal) lastUsed() time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.used
}

// mainEnded notifies the viewers of how the terminal's program exited.
func (t *terminal) mainEnded(status syscall.WaitStatus, left bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.exit = &conversation.Exit{Code: status.ExitStatus(), Left: left}
	if status.Signaled() {
		t.exit.Code = 128 + int(status.Signal())
	}
	t.tellLocked()
}

// end is called once all of the job's processes have exited. It returns when all of the job's
// terminal output is in the output file. It does nothing on a nil terminal.
func (t *terminal) end() {
	if t == nil {
		return
	}
	t.ending.Do(func() {
		t.mu.Lock()
		t.over = true
		if t.exit == nil {
			t.exit = &conversation.Exit{Code: -1}
		}
		t.tellLocked()
		t.mu.Unlock()
		// Another process may hold the slave side.
		_ = t.master.SetReadDeadline(time.Now().Add(time.Second))
		t.slave.Close()
		t.pumped.Wait()
	})
}

// closeAndWait ends the terminal and waits briefly until the viewers have been notified.
func (t *terminal) closeAndWait() {
	t.end()
	defer t.master.Close()
	limit := time.After(closeTimeout)
	for {
		t.mu.Lock()
		left := len(t.viewers)
		changed := t.changed
		t.mu.Unlock()
		if left == 0 {
			return
		}
		select {
		case <-changed:
		case <-limit:
			return
		}
	}
}
