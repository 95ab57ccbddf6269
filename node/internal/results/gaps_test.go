package results

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
)

// A buffer may deliver the best score after the save that includes it, and no epoch shows that.
func TestALateScoreWithoutEpochs(t *testing.T) {
	for _, c := range []struct {
		early, late   []int
		want, warning string
	}{
		{[]int{60, 90, 70}, []int{71}, "90", ""},
		{[]int{60, 61, 62}, []int{70, 90, 71}, "80", "may lack values"},
	} {
		m := newMachine(t)
		var output []byte
		log := func(a *fsm.Attempt, scores ...int) {
			m.now = m.now.Add(time.Minute)
			for _, score := range scores {
				output = fmt.Appendf(output, "loss=%.3f val_acc=%d.0\n", 1/float64(score), score)
			}
			m.write(a, runs.Output, string(output))
		}
		first := m.start(m.submit(), nil)
		log(first, c.early...)
		m.publish(first, 1, m.now.Add(time.Second))
		log(first, c.late...)
		m.interrupt(first)

		second := m.start(first.Experiment, &fsm.Resumed{Token: first.Token, Seq: 1})
		output = nil
		log(second, 78, 79, 80)
		m.finishAndMeasure(&fsm.Finish{Token: second.Token, Node: fixture.NodeA, Class: fsm.ClassCompleted})
		e := m.View().Experiment(first.Experiment)
		warning := e.Message.String()
		if outline(e) != c.want || e.Warned() != (c.warning != "") || !strings.Contains(warning, c.warning) {
			t.Errorf("%+v: got %s with the warning %q", c, outline(e), warning)
		}
	}
}
