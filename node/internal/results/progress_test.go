package results

import (
	"math"
	"testing"

	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
)

func TestLoggedEpoch(t *testing.T) {
	for _, c := range []struct {
		name                  string
		first, last           float64
		announced, configured int
		want                  printed.Progress
	}{
		{"Lightning", 0, 3, 10, 0, printed.Progress{Epoch: 4, Epochs: 10, Fraction: 0.3}},
		{"resumed", 5, 6, 10, 99, printed.Progress{Epoch: 7, Epochs: 10, Fraction: 0.6}},
		{"test after training", 0, 10, 10, 0, printed.Progress{Epoch: 10, Epochs: 10, Fraction: 1}},
		{"counted from 1", 1, 3, 0, 10, printed.Progress{Epoch: 3, Epochs: 10, Fraction: 0.3}},
		{"fractional", 0.1, 2.5, 0, 10, printed.Progress{Epoch: 3, Epochs: 10, Fraction: 0.25}},
		{"no total", 0, 3, 0, 0, printed.Progress{Epoch: 4}},
		{"beyond the total", 1, 30, 0, 10, printed.Progress{Epoch: 30}},
		{"no number", math.NaN(), math.NaN(), 10, 0, printed.Progress{}},
	} {
		series := []metrics.Series{{Key: "loss"}, {Key: "epoch", All: metrics.Bucket{Min: c.first, Max: c.last}}}
		if got, ok := loggedEpoch(series, c.announced, c.configured); got != c.want || ok != (c.want.Epoch > 0) {
			t.Errorf("%s: %+v, %t; want %+v", c.name, got, ok, c.want)
		}
	}
}
