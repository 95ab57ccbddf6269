package procinfo

import (
	"net"
	"os"
	"testing"

	"github.com/deveronica/cvlab/node/datadir"
)

func TestUnitOf(t *testing.T) {
	for _, c := range []struct {
		groups, unit string
		user         bool
	}{
		{"0::/system.slice/cvlab.service\n", "cvlab.service", false},
		{"0::/system.slice/cvlab.service/cvlab-abc-1\n", "cvlab.service", false},
		{"12:cpu:/system.slice/cvlab.service\n1:name=systemd:/user.slice/user-1000.slice/session-3.scope\n0::/user.slice/user-1000.slice/session-3.scope\n", "", false},
		{"0::/user.slice/user-1000.slice/user@1000.service/app.slice/cvlab-gpu2.service\n", "cvlab-gpu2.service", true},
		{"0::/user.slice/user-1000.slice/user@1000.service/app.slice/tmux.service\n", "", false},
		{"0::/\n", "", false},
		{"", "", false},
	} {
		if unit, user := unitOf(c.groups); unit != c.unit || user != c.user {
			t.Errorf("%q: %q %v", c.groups, unit, user)
		}
	}
}

// Listening finds the node that holds a local port, along with its arguments.
func TestListening(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	port := l.Addr().(*net.TCPAddr).Port
	dir := t.TempDir()
	held, err := datadir.Lock(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := datadir.WriteRunning(dir, datadir.Running{PID: os.Getpid()}); err != nil {
		t.Fatal(err)
	}
	p := Listening(port)
	if p == nil || p.PID != os.Getpid() || p.UID != os.Getuid() || p.Dir != dir || len(p.Args) != len(os.Args) {
		t.Errorf("found %+v, want this process, on %s", p, dir)
	}
	if q := FindProcess(dir); q == nil || q.PID != os.Getpid() {
		t.Errorf("on its data directory: %+v", q)
	}
	if err := held.Close(); err != nil {
		t.Fatal(err)
	}
	if q := FindProcess(dir); q != nil {
		t.Errorf("it is not locked: %+v", q)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if p := Listening(port); p != nil {
		t.Errorf("nobody listens, yet %+v", p)
	}
}
