package printed

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
)

// epochsIn returns the positions of lines that are separated by semicolons.
func epochsIn(lines string, earlier Earlier) (epochs []float64, forms []string) {
	r := NewReader(Options{Earlier: earlier, OnEpoch: func(p formats.Point) { epochs = append(epochs, p.Epoch) }})
	r.Feed([]byte(strings.ReplaceAll(lines, ";", "\n")+"\n"), func(string, formats.Point) {})
	if mistaken := r.Told().Mistaken; len(mistaken) > 0 {
		earlier.Forms = slices.Concat(earlier.Forms, mistaken)
		return epochsIn(lines, earlier)
	}
	return epochs, r.Told().Forms
}

func TestOnlyTheFormsOfTheTrainingArePositions(t *testing.T) {
	const usual = "Epoch 1;loss 0.5;Epoch 2"
	for _, c := range []struct{ first, later, want string }{
		{usual, "=> loaded checkpoint 'out/last.pt' (epoch 4);Epoch 5", "[1 2] [5]"},
		{usual, "Epoch 4 was the last one;Epoch 5", "[1 2] [5]"},
		{usual, "Back at epoch 4, loss 0.31;Epoch 5", "[1 2] [5]"},
		{usual, "에폭 4부터 학습을 재개합니다;Epoch 5", "[1 2] [5]"},
		{usual, "[rank0] Using epoch 4;[rank1] Using epoch 4;Epoch 5", "[1 2] [5]"},
		{usual, "Have epoch 2;Have epoch 3;Have epoch 4;Epoch 5", "[1 2] [5]"},
		{usual, "Using epoch 4;Epoch 5;loss 0.3;Epoch 6;loss 0.2;Using epoch 6", "[1 2] [5 6]"},
		{usual, "Tuning epoch 3;loss 0.3;Tuning epoch 4", "[1 2] [3 4]"},
		{"Jan 31 Epoch 1", "Feb 1 Epoch 2", "[1] [2]"},
		{"[oak] 10:00 INFO Epoch 1", "[elm] 11:00 INFO Epoch 2", "[1] [2]"},
		{"Loading data for epoch 1", "Loading data for epoch 2", "[1] [2]"},
		{"Start from epoch 0;Epoch 1", "Start from epoch 4;Epoch 5", "[1] [5]"},
		{"Have epoch 0;" + usual, "Have epoch 4;Epoch 5", "[0 1 2] [5]"},
		{"Have epoch 0;" + usual, "Have epoch 0;Epoch 1", "[0 1 2] [0 1]"},
		{"loaded net.pt, epoch 90;Epoch 1", "loaded net.pt, epoch 90;Epoch 2", "[1] [2]"},
		{"Starting epoch 7;loss 0.3;Starting epoch 8", "Starting epoch 8", "[7 8] [8]"},
	} {
		first, forms := epochsIn(c.first, Earlier{})
		later, _ := epochsIn(c.later, Earlier{MayResume: true, Forms: forms})
		if got := fmt.Sprint(first, later); got != c.want {
			t.Errorf("%q, then %q: got %s, want %s", c.first, c.later, got, c.want)
		}
	}
}

func TestTheEpochOfAPretrainedModelIsNoProgress(t *testing.T) {
	var tracker Tracker
	tracker.Read([]byte("loaded net.pt (epoch 90)\nloaded net.pt (epoch 90)\nEpoch 0/100\nEpoch 1/100\n"), false, 0)
	if got, _ := tracker.Now(); got.Epoch != 2 || got.Fraction != 0.01 {
		t.Errorf("%+v", got)
	}
}
