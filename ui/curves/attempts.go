package curves

import (
	"context"
	"math"
	"slices"

	"github.com/deveronica/cvlab/fsm"
)

// BestAttempt returns the attempt, among a and those before it since the last clean start, that has
// itself reached the best value of a goal. It returns nil if none has the metric.
func BestAttempt(ctx context.Context, charts Charts, v fsm.View, a *fsm.Attempt, goal Goal) (best *fsm.Attempt, value float64) {
	attempts := []*fsm.Attempt{a}
	if a.Clean.IsZero() {
		attempts = append(attempts, v.Ancestors(a)...)
	}
	for _, one := range attempts { // the newest wins a tie
		got, err := charts.Metrics(ctx, MetricsRequest{Attempt: one, From: math.Inf(-1), To: math.Inf(1)})
		i := slices.Index(Keys(got.Series), fsm.MatchMetric(goal.Metric, Keys(got.Series)))
		if err != nil || i < 0 { // an attempt that cannot be read has no usable files either
			continue
		}
		own := float64(got.Series[i].Most)
		if goal.Goal == fsm.Min {
			own = float64(got.Series[i].Least)
		}
		if !math.IsNaN(own) && (best == nil || goal.Goal.Better(own, value)) {
			best, value = one, own
		}
	}
	return best, value
}
