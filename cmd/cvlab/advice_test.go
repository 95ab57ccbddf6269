//go:build full

package main

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func TestAdviceForAMember(t *testing.T) {
	l := newLab(t, 1)
	m, _ := l.leader()
	as := func(token string) *person {
		return newPerson(t, "CVLAB_SERVER_URL=http://"+m.HTTP, "CVLAB_TOKEN="+token)
	}
	ana := as(l.tokenOf("ana"))

	t.Run("own tokens", func(t *testing.T) {
		var made api.NewToken
		out, _, _ := ana.cvlab("token", "create", "--role", "viewer", "--ttl", "1h", "--json")
		if err := json.Unmarshal([]byte(out), &made); err != nil || made.Role != fsm.Viewer || time.Until(*made.Expires) > 2*time.Hour {
			t.Fatalf("want a viewer's token for an hour, got %s, %v", out, err)
		}
		for args, want := range map[string]int{
			"create":                          0,
			"create --user ana --role member": 0,
			"create --user bo":                exitNotAllowed,
			"create --role admin":             exitNotAllowed,
			"create --join":                   exitNotAllowed,
		} {
			if _, stderr, code := ana.cvlab(strings.Fields("token " + args)...); code != want {
				t.Errorf("token %s: exit code %d, want %d: %s", args, code, want, stderr)
			}
		}
		if _, _, code := as(made.Token).cvlab("token", "create", "--role", "member"); code != exitNotAllowed {
			t.Errorf("a viewer's token created a member's: exit code %d", code)
		}
		if out, _, _ := ana.cvlab("token", "list"); !strings.Contains(out, made.ID) || strings.Contains(out, "admin") {
			t.Errorf("want only ana's tokens:\n%s", out)
		}
		ana.cvlab("token", "revoke", made.ID)
		if _, _, code := as(made.Token).cvlab("queue"); code != exitNotAllowed {
			t.Errorf("a revoked token: exit code %d", code)
		}
	})
	t.Run("failures name their remedy", func(t *testing.T) {
		for line, want := range map[string]string{
			"bdb.BdbQuit":                       "cvlab shell --like",
			"EOFError: EOF when reading a line": "cvlab shell --like",
			"the input device is not a TTY":     "--tty",
			"socket.gaierror: [Errno -3] Temporary failure in name resolution": "cvlab dataset add",
			"EOFError: Ran out of input":                                       "",
		} {
			_, stderr, _ := m.cvlab("run", "--follow", "--device", "cpu", "--", "sh", "-c", `echo "$0"; exit 1`, line)
			if advised := strings.Contains(stderr, "\nIt "); advised != (want != "") || !strings.Contains(stderr, want) {
				t.Errorf("%s: want %q in:\n%s", line, want, stderr)
			}
		}
	})
	t.Run("why says what a running run does", func(t *testing.T) {
		id := l.submit(m, api.AddRequest{Command: []string{"sh", "-c", "echo epoch 1/9 loss=1; exec sleep 600"}})
		defer m.must("cancel", word(id))
		l.eventually(30*time.Second, "why shows the activity", func() bool {
			out := ana.onTerminal("why", word(id))
			return strings.Contains(out, "CPU cores in use; epoch 1 of 9") && strings.Contains(out, "cvlab stack "+word(id))
		})
	})
	t.Run("undeliverable addresses get a warning", func(t *testing.T) {
		const warning = "nothing will be delivered"
		if _, stderr, code := ana.cvlab("notify", "add", "ana@uni.example"); code != 0 || !strings.Contains(stderr, warning) {
			t.Errorf("exit code %d: %s", code, stderr)
		}
		if _, stderr, _ := ana.cvlab("run", "--dry-run", "--notify", "ana@uni.example", "--", "true"); !strings.Contains(stderr, warning) {
			t.Errorf("a submission got: %s", stderr)
		}
		m.must("notify", "delivery", "--mail-server", "smtp://mail.invalid", "--mail-from", "cvlab@uni.example")
		if out := ana.onTerminal("notify", "list"); strings.Contains(out, warning) {
			t.Errorf("with a mail server:\n%s", out)
		}
		if _, stderr, _ := ana.cvlab("run", "--dry-run", "--notify", "http://localhost/hook", "--", "true"); !strings.Contains(stderr, warning) {
			t.Errorf("a loopback address got: %s", stderr)
		}
	})
}
