//go:build full

package main

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// smallDisk mounts 64 MiB in memory.
func smallDisk(t *testing.T) func(dir string) {
	return func(dir string) {
		t.Helper()
		needs.Disk(t, dir, "size=64m")
	}
}

// fill leaves no byte free on a machine's disk.
func (m *machine) fill() {
	m.lab.t.Helper()
	f, err := os.OpenFile(filepath.Join(m.Dir, "filler"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	m.lab.must(err)
	defer f.Close()
	for block := make([]byte, 1<<20); len(block) > 0; {
		if _, err := f.Write(block); errors.Is(err, unix.ENOSPC) {
			block = block[:len(block)/2]
		} else if err != nil {
			m.lab.t.Fatal(err)
		}
	}
}

func (m *machine) empty() { m.lab.must(os.Remove(filepath.Join(m.Dir, "filler"))) }

// disk is the machine's disk in the words of another one.
func (m *machine) disk(asked *machine) string {
	s, err := asked.client().Cluster(m.lab.t.Context())
	if err != nil {
		return ""
	}
	for _, n := range s.Nodes {
		if n.Name == m.Name {
			return n.Disk
		}
	}
	return ""
}

// led gives the leader and the others, as a machine that runs sees it.
func (l *lab) led(asked *machine) (leader *machine, others []*machine) {
	l.t.Helper()
	l.eventually(30*time.Second, "a leader", func() bool {
		s, err := asked.client().Cluster(l.t.Context())
		if err != nil || s.Leader == nil {
			return false
		}
		leader, others = nil, nil
		for _, m := range l.machines {
			if m.Name == s.Leader.Name {
				leader = m
			} else {
				others = append(others, m)
			}
		}
		return leader != nil
	})
	return leader, others
}

// hasty is a client that takes the first answer.
func (m *machine) hasty() *client.Client {
	m.lab.t.Helper()
	token, err := datadir.ReadToken(m.Dir)
	m.lab.must(err)
	c, err := client.New(client.Options{URL: "http://" + m.HTTP, Token: token, RetryFor: time.Nanosecond})
	m.lab.must(err)
	return c
}

// refused submits until the answer is a refusal, and gives that.
func (m *machine) refused(limit time.Duration) *api.Error {
	m.lab.t.Helper()
	var e *api.Error
	m.lab.eventually(limit, "a submission to be refused", func() bool {
		_, err := m.hasty().Add(m.lab.t.Context(), api.AddRequest{Command: []string{"true"}, Device: "cpu", Hold: true})
		return errors.As(err, &e) && e.Status != http.StatusServiceUnavailable // a full leader hands over
	})
	return e
}

// F44, F45: a leader on a full disk hands over. While two of three disks are full, submissions are
// refused with their names, but other changes work. With room, submissions are accepted again.
func TestFullDisksAreToldByName(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	needs.Root(t)
	l := newLabOn(t, smallDisk(t), []string{"CVLAB_TEST_DISK=8MiB,16MiB"}, 3)
	leader, others := l.led(l.machines[0])
	leader.fill()
	l.eventually(30*time.Second, "another leader", func() bool { now, _ := l.led(others[0]); return now != leader })
	l.eventually(30*time.Second, "the others to know of the full disk", func() bool {
		return leader.disk(others[0]) == "full" && leader.disk(others[1]) == "full"
	})
	kept := l.submit(others[0], api.AddRequest{Command: []string{"true"}, Device: "cpu", Hold: true})
	for _, command := range []string{"cluster", "machine list"} {
		if out := others[0].must(strings.Fields(command)...); !strings.Contains(out, "disk full") {
			t.Errorf("cvlab %s does not show it:\n%s", command, out)
		}
	}
	leader.empty()
	l.eventually(30*time.Second, "the reserve to be back", func() bool { return leader.disk(others[0]) == "ok" })

	well, full := others[0], []*machine{leader, others[1]}
	names := []string{full[0].Name, full[1].Name}
	if names[0] > names[1] {
		names[0], names[1] = names[1], names[0]
	}
	want := fmt.Sprintf("%s and %s are out of disk space; free up space there", names[0], names[1])
	for _, m := range full {
		m.fill()
	}
	if e := well.refused(30 * time.Second); e.Status != http.StatusInsufficientStorage || !strings.HasPrefix(e.Detail, want) {
		t.Errorf("refused with %d: %v", e.Status, e)
	}
	l.eventually(time.Minute, "the refusal to name the cause", func() bool {
		return strings.Contains(well.refused(30*time.Second).Detail, "Other files take")
	})
	if _, errs, code := well.cvlab("cancel", word(kept)); code != 0 {
		t.Errorf("a cancel on full disks: exit code %d\n%s", code, errs)
	}
	// Whoever fills the disks takes all that is released, but the log has its space, also after a restart.
	for range 20 {
		for _, m := range full {
			m.fill()
		}
		l.must(errors.Join(well.client().Drain(t.Context(), well.Name), well.client().Resume(t.Context(), well.Name)))
	}
	for _, m := range full {
		m.kill()
		m.fill()
		m.start("up")
	}
	for _, m := range full {
		m.waitLed()
	}
	l.must(well.client().Drain(t.Context(), well.Name))
	for _, m := range full {
		m.empty()
	}
	l.eventually(60*time.Second, "submissions to be taken again", func() bool {
		_, err := well.client().Add(t.Context(), api.AddRequest{Command: []string{"true"}, Device: "cpu", Hold: true})
		return err == nil
	})
	l.waitStatus(full[0], kept, fsm.Cancelled) // what was acknowledged is there
}

// frozenDisk makes a disk on a file, and gives a way to freeze it: every write then hangs in the kernel, where no signal
// reaches it.
func frozenDisk(t *testing.T) func(dir string) {
	return func(dir string) {
		t.Helper()
		image := dir + ".img"
		script := `set -e; truncate -s 96M "$1"; mkfs.ext4 -q "$1"; mount -o loop "$1" "$2"; fsfreeze --help >/dev/null`
		if out, err := exec.Command("sh", "-c", script, "sh", image, dir).CombinedOutput(); err != nil {
			needs.Missing(t, "no disk that can be frozen can be made here: %v: %s", err, out)
		}
		t.Cleanup(func() {
			_ = exec.Command("fsfreeze", "-u", dir).Run() // it may be thawed already
			if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
				t.Error(err)
			}
		})
	}
}

func (m *machine) freeze(how string) {
	m.lab.t.Helper()
	if out, err := exec.Command("fsfreeze", how, m.Dir).CombinedOutput(); err != nil {
		m.lab.t.Fatalf("fsfreeze %s: %v: %s", how, err, out)
	}
}

// said counts a sentence in the machine's log.
func (m *machine) said(sentence string) int {
	text, err := os.ReadFile(m.Dir + ".log")
	m.lab.must(err)
	return strings.Count(string(text), sentence)
}

// waitFailed waits for the node to end by itself, with an error.
func (m *machine) waitFailed() {
	m.lab.t.Helper()
	m.lab.eventually(30*time.Second, m.Name+" to end", m.Exited)
	if code := m.Daemon().ProcessState.ExitCode(); code != exitFailed {
		m.lab.t.Errorf("%s ended with %d", m.Name, code)
	}
}

// F41, F42: the leader's disk hangs, so that not even its process can end; another leads. Then a follower's hangs, and the
// leader is not touched.
func TestHungDisks(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	needs.Root(t)
	l := newLabOn(t, frozenDisk(t), []string{"CVLAB_TEST_DISK=4MiB,8MiB"}, 3)
	slow, others := l.led(l.machines[0])
	slow.freeze("-f")
	id := l.submit(others[0], api.AddRequest{Command: []string{"true"}, Device: "cpu", Hold: true})
	leader, _ := l.led(others[0])
	if leader == slow {
		t.Error("the leader with the hung disk still leads")
	}
	slow.freeze("-u")
	l.waitStatus(slow, id, fsm.Held) // it was never away

	before, err := leader.client().Cluster(t.Context())
	l.must(err)
	slow.freeze("-f")
	l.submit(leader, api.AddRequest{Command: []string{"true"}, Device: "cpu", Hold: true})
	slow.freeze("-u")
	id = l.submit(slow, api.AddRequest{Command: []string{"true"}, Device: "cpu", Hold: true})
	l.waitStatus(slow, id, fsm.Held)
	if after, err := leader.client().Cluster(t.Context()); err != nil || after.Term != before.Term {
		t.Errorf("the leader was touched: term %d, then %d (%v)", before.Term, after.Term, err)
	}
}
