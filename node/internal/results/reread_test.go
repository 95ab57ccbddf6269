package results

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/ui/analysis"
)

func TestASlowFinalReadingIsFinishedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t)
		a := m.start(m.submit(), nil)
		m.store(a, map[string]simFile{runs.Output: {[]byte("epoch 1/2 val_acc=90.0\nepoch 2/2 val_acc=80.0\n"), m.now}})
		notes := func() string {
			return fmt.Sprint(analysis.TrainingNotes(m.View(), m.View().Experiment(a.Experiment).AsRuns()))
		}
		go func() { _ = m.charts.FollowRules(t.Context()) }()
		synctest.Wait()

		expired, cancel := context.WithTimeout(t.Context(), 0)
		defer cancel()
		partial := m.charts.Final(expired, a.Token, fsm.ClassCompleted)
		m.commit(&fsm.Finish{Token: a.Token, Node: fixture.NodeA, Class: fsm.ClassCompleted, Results: partial})
		if got := notes(); !strings.Contains(got, "still reading") {
			t.Errorf("partial results have the notes %s", got)
		}
		<-time.After(rereadEvery / 2)
		if got := outline(m.View().Experiment(a.Experiment)); got != "90" || notes() != "[]" {
			t.Errorf("got %s with the notes %s, want 90 and none", got, notes())
		}
	})
}

func TestTheFinalMessageFollowsTheResults(t *testing.T) {
	m := newMachine(t)
	a := m.start(m.submit(), nil)
	m.commit(&fsm.Finish{
		Token: a.Token, Node: fixture.NodeA, Class: fsm.ClassCompleted, Message: message.Plain("a remark"),
		Results: &fsm.Results{Warning: message.Plain("a doubt")},
	})
	expect := func(want string) {
		t.Helper()
		if got := m.View().Experiment(a.Experiment).Message.String(); got != want {
			t.Errorf("the message is %q, want %q", got, want)
		}
	}
	measure := func(r fsm.Results) {
		m.commit(&fsm.Measure{Node: fixture.NodeA, Again: true, Runs: []fsm.Measured{{Token: a.Token, Results: r}}})
	}
	expect("Warning: a doubt; a remark")
	measure(fsm.Results{Warning: message.Plain("a crash")})
	expect("Warning: a crash; a remark")
	measure(fsm.Results{})
	expect("a remark")
}
