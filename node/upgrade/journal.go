package upgrade

import (
	"cmp"
	"context"
	"os/exec"
	"strconv"
	"strings"
	"time"
)

// ExitReason searches the journal for the reason why a unit's node has exited since the given time.
// It returns "" if there is none.
func ExitReason(ctx context.Context, unit string, user bool, since time.Time) string {
	args := []string{"--unit=" + unit, "--since=@" + strconv.FormatInt(since.Unix(), 10), "--output=cat", "--no-pager"}
	if user {
		args[0] = "--user-unit=" + unit
	}
	out, err := exec.CommandContext(ctx, "journalctl", args...).Output()
	if err != nil {
		return ""
	}
	return reasonIn(string(out))
}

// reasonIn returns the node's last exit message in the journal, or else systemd's message.
func reasonIn(journal string) string {
	own, systemd := "", ""
	inOwn := false
	for line := range strings.Lines(journal) {
		line = strings.TrimRight(line, "\n")
		said, begins := strings.CutPrefix(line, "cvlab: ")
		switch {
		case begins:
			own = said
			inOwn = true
		case inOwn && !strings.HasPrefix(line, "time=") && !strings.Contains(line, ".service"):
			own += "\n" + line
		default:
			inOwn = false
		}
		if strings.Contains(line, ".service: Failed ") {
			systemd = line
		}
	}
	return cmp.Or(own, systemd)
}
