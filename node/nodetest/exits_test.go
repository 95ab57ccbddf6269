//go:build full

package nodetest_test

import (
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

// savesAndExits is a script that handles the checkpoint signal as is common under Slurm.
const savesAndExits = `trap 'exit 0' USR1
await end`

func TestExitAfterTheCheckpointSignalIsAPreemption(t *testing.T) {
	l := newSharedLab(t, 24)
	l.Propose("root", &fsm.SetLimit{Limit: fsm.Limit{Urgent: new(true)}})
	low := l.start("ana", savesAndExits, api.AddRequest{Priority: "low"})
	l.complete(l.submit("ben", "true", api.AddRequest{Priority: "urgent"}))
	if got := l.complete(low, fsm.ClassPreempted)[0].Message.String(); !strings.Contains(got, "Preempted by ben") {
		t.Errorf("it says %q", got)
	}
}

func TestChangedTimeLimitReachesARun(t *testing.T) {
	l := newSharedLab(t, 24)
	id := l.start("ana", savesAndExits, api.AddRequest{TimeLimit: spec.Duration(time.Hour)})
	l.Propose("ana", &fsm.Annotate{Experiments: []uint64{id}, TimeLimit: new(fsm.Duration(2 * time.Second))})
	if a := l.firstEnded(id); a.Class != fsm.ClassTimeLimit || !strings.Contains(a.Message.String(), "(2s); to continue: cvlab retry") {
		t.Fatalf("it ended as %s: %s", a.Class, a.Message)
	}
	l.Propose("ana", &fsm.Retry{Experiments: []uint64{id}, TimeLimit: new(fsm.Duration(0))})
	l.complete(id, fsm.ClassTimeLimit)
}

func TestScriptCompletesWithAWarning(t *testing.T) {
	l := newSharedLab(t, 24)
	id := l.submit("ana", "no-such-launcher train.py; echo finished", api.AddRequest{})
	l.complete(id)
	if e := l.View().Experiment(id); !e.Warned() || !strings.Contains(e.Message.String(), "no-such-launcher") {
		t.Errorf("it says %q", e.Message)
	}
}
