//go:build full

package nodetest_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/ui/api"
)

// Attempt 1 fails after epoch 8. Attempt 2 starts over, and its user follows the hint at epoch 3.
func TestAHintContinuesTheFurthestAttempt(t *testing.T) {
	t.Parallel()
	l := newSharedLab(t, 24)
	c := newPerson(t, l.Node, "ana")
	id := l.submit("ana", `set -- $CVLAB_RESUME_ARGS
		e=0; [ "$1" = --resume ] && e=$(cat "$2")
		while [ $e -lt 10 ]; do
			e=$((e + 1)); echo "epoch $e/10 val_loss=0.$((99 - 8 * e))"; echo $e >last.pt
			[ $CVLAB_ATTEMPT$e = 18 ] && exit 1
			[ $CVLAB_ATTEMPT$e = 23 ] && await never
		done; true`, api.AddRequest{Retries: new(1)})
	l.reached(id, 2)
	var outlook *api.IfInterrupted
	until(t, "a hint", func(ctx context.Context) bool {
		d, err := c.Get(ctx, id)
		outlook = d.IfInterrupted
		return err == nil && outlook != nil
	})
	if want := fmt.Sprintf("cvlab resumable %d --on-resume '--resume {checkpoint}'", id); outlook.Command != want {
		t.Errorf("the hint is %+v, want %s", outlook, want)
	}
	second := l.attempts(id)[1]
	l.Propose(second.Node, &fsm.Observe{Token: second.Token, Node: second.Node, Takeover: &fsm.Takeover{At: time.Now().UTC(), Inferred: true}})

	l.Propose("ana", &fsm.Annotate{Experiments: []uint64{id}, OnResume: fsm.UsualOnResume})
	_, err := c.Cancel(t.Context(), id, "")
	fixture.Must(t, err)
	l.WaitStatus(id, fsm.Cancelled)
	l.Propose("ana", &fsm.Retry{Experiments: []uint64{id}})
	d := l.WaitStatus(id, fsm.Completed)
	third := d.Attempts[2]
	output := l.Output(id)
	if third.Restored.Attempt != 1 || !strings.Contains(third.Origin, "got further") || d.IfInterrupted != nil {
		t.Errorf("attempt 3 %s; %+v", third.Origin, d.IfInterrupted)
	}
	if !strings.Contains(output, "the files of attempt 1") || !strings.Contains(output, "epoch 9/") || strings.Contains(output, "epoch 8/") {
		t.Errorf("attempt 3 did not continue after epoch 8:\n%s", output)
	}

	note := fmt.Sprintf("Interrupted: #%d.", id)
	diff, err := c.Diff(t.Context(), id, id)
	fixture.Must(t, err)
	table, err := c.MeanTable(t.Context(), api.TableQuery{IDs: []uint64{id}})
	fixture.Must(t, err)
	marked := len(table.Rows[0].Interrupted) == 1 && strings.Contains(strings.Join(table.Notes, " "), note)
	if !marked || table.Rows[0].Count != "1" || !strings.HasPrefix(diff.Interrupted, note) {
		t.Errorf("the comparison has the note %q, and the table is %+v", diff.Interrupted, table)
	}
	report, err := c.PreviewReport(t.Context(), fmt.Sprintf("```table\nruns: %d\n```", id))
	fixture.Must(t, err)
	if notes := strings.Join(report.Blocks[0].Notes, " "); !strings.Contains(notes, note) {
		t.Errorf("a report's table has the notes %q", notes)
	}
}
