//go:build integration

package main

import (
	"strings"
	"testing"
	"time"
)

// Keepalives on an otherwise silent connection do not hold a GPU. The test takes a minute, which is
// the shortest idle limit.
func TestRealSilentSSHConnectionIsIdle(t *testing.T) {
	needOpenSSH(t)
	t.Parallel()
	l := newLab(t, 1, "--sim-gpus", "1", "--cpu-slots", "1")
	m := l.machines[0]
	ana := newSSHUser(m, "ana", "--gpus", "0", "--idle-limit", "1m")
	ana.ssh("dev.cvlab", "true")
	silent := ana.start("", "ssh", "-N", "-o", "ServerAliveInterval 1", "-o", "ServerAliveCountMax 100", "dev.cvlab")
	l.eventually(110*time.Second, "the run to end", func() bool { return l.get(m, 1).Status.Ended() })
	silent.want(255, "")
	if d := l.get(m, 1); !strings.Contains(d.Message+d.Attempts[0].Sentence, "Idle limit") {
		t.Errorf("the run ended with %q, %q", d.Message, d.Attempts[0].Sentence)
	}
}
