package results

import (
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/metrics"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
)

// loggedRange returns a series with one value per step, from firstValue to lastValue.
func loggedRange(key string, from, to, firstValue, lastValue float64) curves.Curves {
	s := api.MetricSeries{
		Key: key, File: "log.csv", Count: uint64(to-from) + 1, FirstStep: api.Number(from), LastStep: api.Number(to),
		Last: api.Number(lastValue), Least: api.Number(min(firstValue, lastValue)), Most: api.Number(max(firstValue, lastValue)),
	}
	return curves.Curves{Series: []api.MetricSeries{s}, First: map[string][]float64{key: {firstValue}}}
}

func TestVerdictFromMetrics(t *testing.T) {
	epochs, loss := loggedRange("epoch", 0, 80, 0, 8), loggedRange("loss", 1, 100, 2, 0.5)
	for name, c := range map[string]struct {
		before, after    curves.Curves
		appends, unsaved bool
		want             fsm.Verdict
	}{
		"epochs continue":                {before: epochs, after: loggedRange("epoch", 80, 99, 8, 9), want: fsm.VerdictResumed},
		"epochs start over":              {before: epochs, after: loggedRange("epoch", 0, 50, 0, 5), want: fsm.VerdictStartedOver},
		"there was no checkpoint":        {before: epochs, after: loggedRange("epoch", 0, 50, 0, 5), unsaved: true},
		"the history is written anew":    {before: epochs, after: loggedRange("epoch", 0, 90, 0, 9)},
		"steps continue":                 {before: loss, after: loggedRange("loss", 95, 110, 0.5, 0.4), appends: true, want: fsm.VerdictResumed},
		"steps and loss start over":      {before: loss, after: loggedRange("loss", 1, 60, 2, 0.7), want: fsm.VerdictStartedOver},
		"only the step count restarts":   {before: loss, after: loggedRange("loss", 1, 60, 0.5, 0.4)},
		"only the row numbers continue":  {before: loss, after: loggedRange("loss", 101, 160, 2, 0.7), appends: true},
		"the attempt has logged nothing": {before: loss},
	} {
		start := time.Unix(1e9, 0)
		first := &recording{attempt: &fsm.Attempt{Number: 1, StartedAt: start, EndedAt: start.Add(10 * time.Minute)}, logged: c.before}
		p := &past{first: first, last: first, saved: !c.unsaved}
		got, evidence := p.judge(metrics.Courses{}, c.after, func(string) bool { return c.appends }, 6*time.Minute)
		if got != c.want || evidence.IsZero() != (got == "") {
			t.Errorf("%s: got %q (%s), want %q", name, got, evidence, c.want)
		}
	}
}
