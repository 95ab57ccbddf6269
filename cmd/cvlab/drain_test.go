//go:build full

package main

import (
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// A person empties a machine and is told when the plug may be pulled; what ran there goes on elsewhere.
func TestDrainNowEmptiesAMachine(t *testing.T) {
	t.Parallel()
	l := newLab(t, 2, "--cpu-slots", "1")
	id := l.submit(l.machines[0], api.AddRequest{Command: l.beatingJob(), Device: "cpu"})
	l.beating(id, 30*time.Second)
	host, others := l.host(id)
	out, errs, code := others[0].cvlab("machine", "drain", host.Name)
	if code != 0 || !strings.Contains(out, "Still running: "+word(id)+" (use --now") {
		t.Errorf("drain: exit code %d\n%s%s", code, out, errs)
	}
	l.beating(id, 10*time.Second)
	out, errs, code = others[0].cvlab("machine", "drain", host.Name, "--now")
	if code != 0 || out != host.Name+" is drained and can be powered off\n" || !strings.Contains(errs, word(id)+" ") || !strings.Contains(errs, "has no checkpoint and would restart from the beginning") {
		t.Fatalf("drain --now: exit code %d\n%s%s", code, out, errs)
	}
	for _, a := range l.get(others[0], id).Attempts {
		if a.Node == host.Name && a.State != fsm.AttemptEnded {
			t.Errorf("the plug may be pulled, and attempt %d is %s there", a.Number, a.State)
		}
	}
	l.eventually(30*time.Second, "the second attempt", func() bool { return l.last(id).attempt == 2 })
	l.letGo()
	d := l.waitStatus(others[0], id, fsm.Completed)
	first := d.Attempts[0]
	if len(d.Attempts) != 2 || first.Class != fsm.ClassPreempted || d.Attempts[1].Node != others[0].Name || !strings.Contains(first.Sentence, "Machine "+host.Name+" was drained by") {
		t.Errorf("attempts %+v", d.Attempts)
	}
	l.wantNoInterleaving(id)
	if out := others[0].must("machine", "drain", host.Name, "--wait"); !strings.Contains(out, "is drained") {
		t.Errorf("drain --wait of an empty machine: %s", out)
	}
	if _, errs, code := others[0].cvlab("machine", "kill-orphan", host.Name, "1-42"); code == 0 || !strings.Contains(errs, "has no orphaned attempt 1-42") {
		t.Errorf("kill-orphan of nothing: exit code %d, %s", code, errs)
	}
}
