package upgrade

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/procinfo"
)

// Unit is the name of the systemd unit that keeps a node running.
const Unit = "cvlab.service"

// service is the systemd unit, either a system or a user unit, that keeps this node running.
type service struct {
	User bool `json:"user"`
	// Name is the unit's name. "" means Unit.
	Name string `json:"name,omitempty"`
}

// systemctlTime is the timeout for one systemctl call.
const systemctlTime = 10 * time.Second

func (s service) systemctl(ctx context.Context, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, systemctlTime)
	defer cancel()
	if s.User {
		args = append([]string{"--user"}, args...)
	}
	out, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("systemctl %s: %w %s", strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return string(out), nil
}

// restart asks systemd to restart the node and returns without waiting.
func (s service) restart(ctx context.Context) error {
	_, err := s.systemctl(ctx, "restart", "--no-block", cmp.Or(s.Name, Unit))
	return err
}

// restarts returns how often systemd has restarted the node after an exit. A manual restart resets
// the count, and systemd before version 235 has none.
func (s service) restarts(ctx context.Context) (n int, known bool) {
	out, err := s.systemctl(ctx, "show", "--property=NRestarts", cmp.Or(s.Name, Unit))
	n, perr := strconv.Atoi(strings.TrimSpace(strings.TrimPrefix(out, "NRestarts=")))
	return n, err == nil && perr == nil
}

// findService finds the unit whose main process is this process. If there is none, the message
// explains why the node's binary cannot be replaced automatically. It queries systemd, because the
// environment variables that systemd sets are inherited by all descendants.
func findService() (*service, message.Message) {
	byHand := message.New("upgrade.by_hand")
	if os.Getenv("INVOCATION_ID") == "" {
		return nil, byHand
	}
	name := ""
	if self := procinfo.Read(os.Getpid()); self != nil {
		name = self.Unit
	}
	for _, s := range []service{{Name: name}, {User: true, Name: name}} {
		out, err := s.systemctl(context.Background(), "show", "--property=MainPID,KillMode", cmp.Or(name, Unit))
		if err != nil {
			continue
		}
		told := map[string]string{}
		for line := range strings.Lines(out) {
			name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
			told[name] = value
		}
		if told["MainPID"] != strconv.Itoa(os.Getpid()) {
			continue
		}
		if mode := told["KillMode"]; mode != "process" && mode != "none" {
			return nil, message.New("upgrade.unit_kills", "mode", mode)
		}
		return &s, message.Message{}
	}
	return nil, byHand
}

// mayWrite reports whether files in a directory can be replaced.
func mayWrite(dir string) bool { return unix.Access(dir, unix.W_OK|unix.X_OK) == nil }
