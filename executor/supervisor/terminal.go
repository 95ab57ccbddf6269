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

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/account"
	conversation "github.com/deveronica/cvlab/executor/terminal"
)

// Terminal is what an attempt gets in which a person works.
type Terminal struct {
	// IdleLimit is how long nothing may happen in it before it is ended; 0 for ever.
	IdleLimit time.Duration `json:"idle_limit_ns,omitempty"`
}

// terminal is the master's side of the pseudo-terminal in which a job works. What the job shows goes into its output file, and whoever
// looks on reads it there. So nothing of it is kept in memory, and who comes back goes on where they were. While somebody looks on, the job
// waits for them, as it would for a terminal on the desk: after "yes" and Ctrl-C nobody reads gigabytes of y.
type terminal struct {
	master *os.File
	slave  *os.File // the job's; also held here, so that the master never ends before the job does
	out    *os.File
	path   string // of out, for readers
	log    *slog.Logger

	mu      sync.Mutex
	changed chan struct{} // closed and made anew when anything below changes
	size    int64         // of the output
	viewers map[*viewer]struct{}
	used    time.Time // when a key was pressed or something shown
	exit    *conversation.Exit
	over    bool // nothing of the job lives
	whole   bool // all is shown, and nothing more comes

	ending sync.Once
	pumped sync.WaitGroup
}

// viewer is somebody who looks on.
type viewer struct {
	taken int64 // offset up to which they have seen the screen
}

// openTerminal makes a pseudo-terminal. The job's side belongs to its account.
func openTerminal(out *os.File, dir string, a *account.Account, log *slog.Logger) (*terminal, error) {
	info, err := out.Stat()
	if err != nil {
		return nil, fmt.Errorf("open a terminal: %w", err)
	}
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("open a terminal: %w", err)
	}
	t := &terminal{
		master: master, out: out, path: filepath.Join(dir, LogFile), log: log, size: info.Size(),
		changed: make(chan struct{}), viewers: map[*viewer]struct{}{}, used: time.Now(),
	}
	if err := t.openSlave(a); err != nil {
		return nil, errors.Join(fmt.Errorf("open a terminal: %w", err), master.Close())
	}
	return t, nil
}

func (t *terminal) openSlave(a *account.Account) error {
	var number int
	err := withFD(t.master, func(fd int) (err error) {
		if err = unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0); err == nil {
			number, err = unix.IoctlGetInt(fd, unix.TIOCGPTN)
		}
		return err
	})
	if err != nil {
		return err
	}
	t.slave, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		return err
	}
	err = t.resize(24, 80)
	if a != nil {
		err = errors.Join(err, t.slave.Chown(int(a.UID), int(a.GID)))
	}
	if err = errors.Join(err, t.slave.Chmod(0o600)); err != nil {
		return errors.Join(err, t.slave.Close())
	}
	return nil
}

func (t *terminal) resize(rows, columns uint16) error {
	return withFD(t.master, func(fd int) error {
		return unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: rows, Col: columns})
	})
}

// redraw has a program that fills the screen draw it anew: it does so when the size changes.
func (t *terminal) redraw(rows, columns uint16) error {
	return errors.Join(t.resize(max(1, rows-1), columns), t.resize(rows, columns))
}

// start begins to take what the job shows.
func (t *terminal) start() { t.pumped.Go(t.run) }

func (t *terminal) run() {
	buffer := make([]byte, 32<<10)
	for {
		t.awaitViewers()
		n, err := t.master.Read(buffer)
		if n > 0 {
			t.show(buffer[:n], true)
		}
		if err != nil { // after end, when nothing is left
			break
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.whole = true
	t.tellLocked()
}

// awaitViewers waits while somebody who looks on is far behind. One who takes nothing at all is given up by their own writer.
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

// show puts text on the screen, which is the end of the output.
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

// Write shows lines of the supervisor's own, wherever the cursor stands.
func (t *terminal) Write(lines []byte) (int, error) {
	t.show(append([]byte("\r\n"), bytes.ReplaceAll(lines, []byte("\n"), []byte("\r\n"))...), false)
	return len(lines), nil
}

// use notes that somebody works with the job in another way than by this terminal.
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

// mainEnded tells those who look on how the program ended that they work in.
func (t *terminal) mainEnded(status syscall.WaitStatus, left bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.exit = &conversation.Exit{Code: status.ExitStatus(), Left: left}
	if status.Signaled() {
		t.exit.Code = 128 + int(status.Signal())
	}
	t.tellLocked()
}

// end is called when nothing of the job lives. It returns when all that the job has shown is in the output. Of a nil terminal there is nothing.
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
		_ = t.master.SetReadDeadline(time.Now().Add(time.Second)) // somebody else may have been handed the other side
		t.slave.Close()
		t.pumped.Wait()
	})
}

// farewell ends it, and waits until those who look on have been told of the end, but not for long.
func (t *terminal) farewell() {
	t.end()
	defer t.master.Close()
	limit := time.After(farewellTime)
	for {
		t.mu.Lock()
		left, changed := len(t.viewers), t.changed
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
