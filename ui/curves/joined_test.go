package curves

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/cluster/runs/metrics"
)

// attemptWith returns an attempt that logged the rows, starting at an epoch.
func attemptWith(t *testing.T, epoch int, rows []string) *metrics.Run {
	t.Helper()
	lines := []string{"epoch,train_loss,val_loss,val_acc,tune_loss\n"}
	for i, row := range rows {
		lines = append(lines, fmt.Sprintf("%d,%s\n", epoch+i, row))
	}
	return runWith(t, "metrics.csv", strings.Join(lines, ""))
}

func TestInterruptionDoesNotChangeDivergence(t *testing.T) {
	const good, noLoss, noScore, tuning = "1,1,1,nan", "1,nan,1,nan", "1,1,nan,nan", "1,nan,1,1"
	for name, c := range map[string]struct {
		before, after []string
		want          []string
	}{
		"at the resume":     {[]string{good, good}, []string{noLoss, noLoss}, []string{"val_loss at 3"}},
		"before the resume": {[]string{good, good, noLoss, noLoss}, []string{noLoss, noLoss}, []string{"val_loss at 3"}},
		"one gap":           {[]string{good, good}, []string{noLoss}, nil},
		"usual gaps":        {[]string{good, noLoss, noLoss, good}, []string{noLoss, noLoss}, nil},
		"measured once":     {[]string{good}, []string{noLoss, noLoss}, nil},
		"a score":           {[]string{good, good}, []string{noScore, noScore}, nil},
		"the next phase":    {[]string{good, good}, []string{tuning, tuning}, nil},
	} {
		resumed := attemptWith(t, 1+len(c.before), c.after)
		if err := resumed.Continue(attemptWith(t, 1, c.before), "", false); err != nil {
			t.Fatal(err)
		}
		for how, run := range map[string]*metrics.Run{"uninterrupted": attemptWith(t, 1, append(c.before, c.after...)), "resumed": resumed} {
			all, err := ReadSeries(run, Everything(nil))
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			for _, s := range all.Series {
				if s.Diverged != nil {
					got = append(got, fmt.Sprintf("%s at %v", s.Key, *s.Diverged))
				}
			}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("%s, %s (-want +got):\n%s", name, how, diff)
			}
		}
	}
}
