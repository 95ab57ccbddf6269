//go:build full

package executor

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/executor/terminal"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// screen is the user's side of a terminal.
type screen struct {
	t     *testing.T
	conn  *websocket.Conn
	shown bytes.Buffer
	at    int64 // offset in the output
	exit  *terminal.Exit
}

// look opens the terminal of an attempt. from is appended to the request's query.
func (b *bench) look(token, from string) *screen {
	b.t.Helper()
	to, err := b.Terminal(token)
	if err != nil {
		b.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(b.t.Context(), patience)
	defer cancel()
	conn, _, err := websocket.Dial(ctx, "http://supervisor/?rows=24&columns=80"+from, &websocket.DialOptions{HTTPClient: &http.Client{Transport: to}, Subprotocols: []string{terminal.Protocol}})
	if err != nil {
		b.t.Fatal(err)
	}
	s := &screen{t: b.t.(*testing.T), conn: conn}
	b.t.Cleanup(func() { _ = conn.CloseNow() })
	return s
}

func (s *screen) step() error {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	kind, data, err := s.conn.Read(ctx)
	if err != nil {
		return err
	}
	if kind == websocket.MessageBinary {
		s.shown.Write(data)
		s.at += int64(len(data))
		return terminal.Say(ctx, s.conn, terminal.Control{Taken: s.at})
	}
	var n terminal.Notice
	if err := json.Unmarshal(data, &n); err != nil {
		return err
	}
	if n.At != nil {
		s.at = *n.At
	}
	s.exit = n.Exit
	return nil
}

// until reads until the screen has shown text.
func (s *screen) until(text string) {
	s.t.Helper()
	for !strings.Contains(s.shown.String(), text) {
		if err := s.step(); err != nil || s.exit != nil {
			s.t.Fatalf("%q was not shown: %v, exit %v; there is\n%s", text, err, s.exit, tailOf(s.shown.String()))
		}
	}
}

func tailOf(s string) string { return s[max(0, len(s)-2000):] }

func (s *screen) typeIn(text string) {
	s.t.Helper()
	if err := terminal.Send(s.t.Context(), s.conn, websocket.MessageBinary, []byte(text)); err != nil {
		s.t.Fatal(err)
	}
}

func (s *screen) code() int {
	s.t.Helper()
	for s.exit == nil {
		if err := s.step(); err != nil {
			s.t.Fatalf("no exit code: %v\n%s", err, tailOf(s.shown.String()))
		}
	}
	return s.exit.Code
}

func (b *bench) shell(token string, limit time.Duration, argv ...string) {
	b.t.Helper()
	j := b.job(token, argv...)
	j.Env = append(j.Env, "PS1=ready> ", "TERM=xterm", "LANG=C.UTF-8")
	j.Terminal = &supervisor.Terminal{IdleLimit: limit}
	b.start(j)
}

// An interactive shell has a real terminal, resumes at the same position after the connection and
// the daemon are lost, and reports its exit code.
func TestTerminal(t *testing.T) {
	b := newBench(t)
	b.shell("1-1", 0, "sh", "-i")
	s := b.look("1-1", "&from=0")
	s.until("ready> ")
	s.typeIn("tty && stty size\r")
	s.until("24 80")
	s.until("/dev/pts/")
	if err := terminal.Say(t.Context(), s.conn, terminal.Control{Rows: 40, Columns: 132}); err != nil {
		t.Fatal(err)
	}
	s.typeIn("stty size; echo 안녕$((40+2))\r")
	s.until("40 132")
	s.until("안녕42")

	s.typeIn("sh -c 'echo begun$((1+1)); exec sleep 1000'\r")
	s.until("begun2")
	s.shown.Reset()
	s.typeIn("\x03") // it reaches the program, and not its shell
	s.until("ready> ")
	s.typeIn("echo code $?\r")
	s.until("code 130")

	from := s.at
	_ = s.conn.CloseNow()
	b, _ = b.again() // restart the daemon
	again := b.look("1-1", "&from="+strconv.FormatInt(from, 10))
	again.typeIn("echo and $((1+1))\r")
	again.until("and 2")
	if strings.Contains(again.shown.String(), "code 130") {
		t.Error("it was shown again what it had said that it knew")
	}
	other := b.look("1-1", "") // a new viewer gets the most recent output
	other.until("and 2")
	again.typeIn("exit 7\r")
	if code := again.code(); code != 7 {
		t.Errorf("exit code %d, want 7", code)
	}
	other.code()
	for _, s := range []*screen{again, other} {
		_ = s.conn.CloseNow()
	}
	x := b.wait("1-1")
	text, err := os.ReadFile(b.LogPath("1-1"))
	if err != nil || x.Code != 7 || x.LogSize != int64(len(text)) {
		t.Errorf("it ended as %+v with %d bytes of output, %v", x, len(text), err)
	}
	for _, want := range []string{"안녕42", "code 130", "and 2"} {
		if !strings.Contains(string(text), want) {
			t.Errorf("the output does not have %q", want)
		}
	}
}

// A program that prints endlessly waits for its viewer, so that neither memory nor disk fills up
// and Ctrl-C takes effect immediately.
func TestTerminalWaitsForItsReader(t *testing.T) {
	b := newBench(t)
	b.shell("1-1", 0, "sh", "-i")
	s := b.look("1-1", "&from=0")
	s.until("ready> ")
	s.typeIn("yes\r")
	for s.shown.Len() < 1<<20 {
		if err := s.step(); err != nil {
			t.Fatal(err)
		}
	}
	const most = 2 << 20 // the bytes read, plus twice the window
	pids := append(b.living(), b.life("1-1").Supervisor.PID)
	var before int64
	until(t, "the program to wait for its reader", func() bool { // nothing is read meanwhile
		size := int64(len(b.log("1-1")))
		if size > most {
			t.Fatalf("the output has %d bytes", size)
		}
		grown := size > before
		before = size
		return size > s.at+terminal.Window && !grown && asleep(pids)
	})
	s.typeIn("\x03")
	s.typeIn("echo over$((1+1))\r")
	s.until("over2")
	if s.shown.Len() > most {
		t.Errorf("%d bytes were shown until Ctrl-C", s.shown.Len())
	}
	_ = s.conn.CloseNow() // without viewers, the program is not blocked
	s = b.look("1-1", "")
	s.typeIn("exit\r")
	s.code()
}

// asleep reports whether all threads of the given processes are waiting for something other than
// CPU or disk.
func asleep(pids []int) bool {
	for _, pid := range pids {
		// The pattern is valid.
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
		for _, thread := range threads {
			if text, err := os.ReadFile(thread); err == nil && !bytes.Contains(text, []byte("State:\tS")) {
				return false
			}
		}
	}
	return true
}

// A large paste arrives intact.
func TestTerminalTakesPastes(t *testing.T) {
	b := newBench(t)
	b.shell("1-1", 0, "sh", "-c", "stty -icanon -echo; echo ready; head -c 300000 | sha256sum")
	s := b.look("1-1", "&from=0")
	s.until("ready")
	text := strings.Repeat("0123456789", 30000)
	for piece := text; piece != ""; piece = piece[min(len(piece), 4000):] {
		s.typeIn(piece[:min(len(piece), 4000)])
	}
	s.until(fmt.Sprintf("%x", sha256.Sum256([]byte(text))))
	s.code()
}

// An idle terminal warns its users and then exits. A running computation keeps it alive.
func TestIdleTerminalEnds(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	b := newBench(t)
	b.shell("1-1", 3*time.Second, "sh", "-i")
	s := b.look("1-1", "&from=0")
	s.until("Press any key")
	s.typeIn("\r")
	s.until("the run continues")
	s.shown.Reset()
	s.until("Press any key")
	if code := s.code(); code != 129 { // SIGHUP, as when a terminal closes
		t.Errorf("exit code %d", code)
	}
	_ = s.conn.CloseNow()
	if x := b.wait("1-1"); x.Reason != supervisor.ReasonTimeLimit || !strings.Contains(x.Message, "idle_limit") {
		t.Errorf("it ended as %+v", x)
	}
}

// A port connects to the attempt's own server, and never to another one.
func TestPorts(t *testing.T) {
	b := newBench(t)
	b.start(b.job("1-1", os.Args[0], "play", "serve", "127.0.0.1:0"))
	b.start(b.job("1-2", os.Args[0], "play", "serve", "[::]:0"))
	port := func(token string) uint16 {
		b.untilLog(token, "\n")
		n, err := strconv.ParseUint(strings.TrimSpace(b.log(token)), 10, 16)
		if err != nil {
			t.Fatal(err)
		}
		return uint16(n)
	}
	first, second := port("1-1"), port("1-2")
	mine := httptest.NewServer(http.NotFoundHandler()) // simulates the node's own server
	defer mine.Close()
	_, text, _ := net.SplitHostPort(mine.Listener.Addr().String())
	own, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		token string
		port  uint16
		want  bool
	}{{"1-1", first, true}, {"1-2", second, true}, {"1-1", second, false}, {"1-2", first, false}, {"1-1", uint16(own), false}, {"1-1", 1, false}} {
		t.Run(fmt.Sprint(c.token, " port ", c.port), func(t *testing.T) {
			if listens, err := b.Listens(c.token, c.port); listens != c.want || err != nil {
				t.Errorf("Listens: %t, %v", listens, err)
			}
			conn, err := b.DialPort(t.Context(), c.token, c.port)
			if !c.want {
				if !errors.Is(err, supervisor.ErrNotListening) {
					t.Errorf("got %v, %v", conn, err)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			if said, err := io.ReadAll(conn); string(said) != "hello" {
				t.Errorf("it said %q, %v", said, err)
			}
		})
	}
}
