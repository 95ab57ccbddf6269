//go:build full

package main

import (
	"bytes"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/fsm"
)

// screen collects what a terminal gets.
type screen struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (s *screen) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(b)
}

func (s *screen) shows(word string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Contains(s.text.String(), word)
}

// rows returns the height of the latest frame.
func (s *screen) rows() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	frames := strings.Split(s.text.String(), "\x1b[H")
	if len(frames) < 3 {
		return 0
	}
	return strings.Count(frames[len(frames)-2], "\n") + 1 // the last one may be incomplete
}

// forget drops what the terminal got so far.
func (s *screen) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.text.Reset()
}

// A user reads a log and an explanation, cancels a run, resizes the window, and gets the terminal
// back as it was.
func storyTop(t *testing.T, l *lab, m *machine) {
	running := m.added(t, "--name", "watched", "--device", "cpu", "--", "sh", "-c", "echo I train; sleep 600")
	l.ended(m, running, fsm.Running)
	u := newPerson(t, "CVLAB_DATA_DIR="+m.Dir, "TERM=xterm")
	if _, errs, code := u.cvlab("top"); code != exitUsage || !strings.Contains(errs, "cvlab queue --watch") {
		t.Errorf("without a terminal: exit code %d, %s", code, errs)
	}
	master, slave := pty(t)
	resize(t, master, 120, 40)
	modes := func() unix.Termios {
		got, err := unix.IoctlGetTermios(int(master.Fd()), unix.TCGETS)
		l.must(err)
		return *got
	}
	before := modes()
	cmd, cancel := u.command("top")
	defer cancel()
	cmd.Stdin, cmd.Stdout, cmd.Stderr = slave, slave, slave
	l.must(cmd.Start())
	l.must(slave.Close())
	seen := &screen{}
	var reading sync.WaitGroup
	reading.Go(func() { _, _ = io.Copy(seen, master) }) // ends with EIO when top has exited
	press := func(keys string, wants ...string) {
		seen.forget()
		_, err := master.WriteString(keys)
		l.must(err)
		for _, want := range wants {
			l.eventually(20*time.Second, want+" on the screen", func() bool { return seen.shows(want) })
		}
	}
	press("", "> "+running+" ", "I train", "m1", "Simulated")
	press("w", "Status of run "+running, "on m1")
	press("l", "Log of run "+running, "I train")
	press("qc", "Cancel run "+running+" (watched)")
	press("n", "q quit")
	m.expect(t, 0, say("show %s", running), "status     running")
	resize(t, master, 40, 12)
	l.eventually(20*time.Second, "a screen of 12 rows", func() bool { return seen.rows() == 12 })
	press("cy", "Cancelled "+running)
	l.ended(m, running, fsm.Cancelled)
	press("q")
	l.must(cmd.Wait())
	reading.Wait()
	if after := modes(); !seen.shows("\x1b[?25h\x1b[?1049l") || after != before {
		t.Errorf("the terminal was not restored: its modes were %+v and are %+v", before, after)
	}
}
