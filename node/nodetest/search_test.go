//go:build full

package nodetest_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
)

func searchOf(t *testing.T, m *nodetest.Node, id uint64) *api.Search {
	t.Helper()
	answer, err := m.Client().Search(t.Context(), id)
	if err != nil || answer.Search == nil {
		t.Fatalf("the search of %d: %v", id, err)
	}
	return answer.Search
}

// Three trials on three machines each write two values and wait. The worst trial writes last, is
// stopped, and is then resumed.
func TestATrialThatFallsBehindIsStoppedAndContinued(t *testing.T) {
	needs.Slow(t)
	lab := nodetest.Start(t, 3)
	m := lab.Nodes[0]
	signs := t.TempDir()
	allow := func(name string) {
		if err := os.WriteFile(filepath.Join(signs, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	script := `await() { until [ -e ` + signs + `/$1 ]; do sleep 0.05; done; }
if [ -n "$CVLAB_RESUME_FROM" ]; then printf 'step,val_acc\n30,0.11\n40,0.12\n' > m.csv; await end; exit; fi
await {acc}; echo saved > "$CVLAB_CKPT_DIR/a.tmp"; mv "$CVLAB_CKPT_DIR/a.tmp" "$CVLAB_CKPT_DIR/a.pt"
printf 'step,val_acc\n10,{acc}\n20,0.05\n' > m.csv; await end`
	added, err := m.Client().Add(t.Context(), api.AddRequest{
		Command: []string{"bash", "-c", script}, Set: []string{"acc=[0.1, 0.8, 0.9]"}, Search: []string{"method=random", "metric=val_acc", "stop=median", "first_check=2"},
	})
	if err != nil || len(added.Experiments) != 3 {
		t.Fatalf("%+v, %v", added, err)
	}
	next, err := m.Client().Add(t.Context(), api.AddRequest{Command: []string{"true"}, After: []uint64{1, 2, 3}})
	if err != nil {
		t.Fatal(err)
	}
	allow("0.8")
	allow("0.9")
	var worst uint64
	for id := range uint64(3) {
		if string(m.WaitStatus(id+1, fsm.Running).Params[0].Value) == "0.1" {
			worst = id + 1
		}
	}
	for _, n := range lab.Nodes {
		until(t, "two trials at the check", func(context.Context) bool { return searchOf(t, n, 1).Checks[0].Reached == 2 })
	}
	allow("0.1")
	stopped := m.WaitStatus(worst, fsm.Cancelled)
	if want := "Stopped early: at step 20, its best val_acc was 0.1 (rank 3 of 3 trials); the median of the others is 0.85"; !stopped.StoppedEarly || stopped.Message != want {
		t.Errorf("it says %q", stopped.Message)
	}
	if korean := stopped.Codes.Of("message", stopped.Message).In(message.Korean); !strings.Contains(korean, "3개 중 3위") {
		t.Errorf("in Korean it says %q", korean)
	}
	if s := searchOf(t, m, 2); s.StoppedEarly != 1 || s.Counts[fsm.Running] != 2 || s.Checks[0].Stopped != 1 || s.Best == nil || s.Best.Value != 0.9 {
		t.Errorf("%+v", s)
	}

	m.Propose("ana", &fsm.Retry{Experiments: []uint64{worst}})
	until(t, "the continued trial at its second check", func(context.Context) bool { return len(m.View().Experiment(worst).Checks()) == 2 })
	allow("end")
	done := m.WaitStatus(worst, fsm.Completed)
	if check := m.View().Experiment(worst).Checks()[1]; done.Attempts[1].Resumed == nil || check != (fsm.Check{Step: 40, Best: 0.12}) {
		t.Errorf("it did not go on from its checkpoint: %+v, %+v", done.Attempts[1], check)
	}
	m.WaitStatus(next.Experiments[0].ID, fsm.Completed)
}

// The leader stops in the middle of a search. Each trial runs once, with the values stored in the
// state, and the metric is inferred.
func TestASearchSurvivesItsLeader(t *testing.T) {
	needs.Slow(t)
	lab := nodetest.Start(t, 3)
	leader := lab.Leader()
	log := filepath.Join(t.TempDir(), "ran")
	m := lab.Other(leader)
	request := api.AddRequest{
		Command: []string{"bash", "-c", `echo {x} >> ` + log + `; printf 'step,train_loss,val_loss\n1,1,{x}\n' > m.csv`},
		Search:  []string{"trials=8", "seed=5", "stop=halving", "ranges.x={min: 0.0, max: 1.0}"},
	}
	preview, err := m.Client().Preview(t.Context(), request)
	if err != nil || preview.Count != 8 || len(preview.Experiments) != 4 {
		t.Fatalf("%+v, %v", preview, err)
	}
	if _, err := m.Client().Add(t.Context(), request); err != nil {
		t.Fatal(err)
	}
	m.WaitStatus(1, fsm.Completed)
	leader.Stop()
	leader.Start()
	var values []string
	for id := uint64(1); id <= 8; id++ {
		until(t, fmt.Sprint("the end of trial ", id), func(context.Context) bool { return m.View().Experiment(id).Outcome() == fsm.Completed })
		values = append(values, string(m.View().Batch(1).Spec.Params(int(id - 1))[0].Value))
	}
	ran, err := os.ReadFile(log)
	if err != nil {
		t.Fatal(err)
	}
	for i, x := range values {
		if n := strings.Count("\n"+string(ran), "\n"+x+"\n"); n != 1 {
			t.Errorf("trial %d with %s ran %d times: %q", i+1, x, n, ran)
		}
		if i < len(preview.Experiments) && string(preview.Experiments[i].Params[0].Value) != x {
			t.Errorf("trial %d has %s, the preview said %s", i+1, x, preview.Experiments[i].Params[0].Value)
		}
	}
	if s := searchOf(t, m, 1); s.Metric != "val_loss" || s.Goal != fsm.Min || !s.Guessed {
		t.Errorf("%+v", s)
	}
}
