package printed

import (
	"testing"

	"github.com/deveronica/cvlab/cluster/metrics/formats"
)

func TestAnnouncementsAreNoPositions(t *testing.T) {
	isPosition := func(line string, mayResume bool) (found bool) {
		r := NewReader(Options{MayResume: mayResume, OnEpoch: func(formats.Point) { found = true }})
		r.Feed([]byte(line+"\n"), func(string, formats.Point) {})
		return found
	}
	for line, want := range map[string]bool{
		"=> loaded checkpoint 'out/last.pt' (epoch 4)":    false,
		"Checkpoint loaded. Resume training from epoch 5": false,
		"Resumed at epoch 4, loss 0.31":                   false,
		"Model of epoch 4 was restored":                   false,
		"Start training from epoch 12":                    false,
		"에폭 4부터 학습을 재개합니다":                                false,
		"Start training from epoch 0":                     true,
		"Starting epoch 5/10":                             true,
		"restormer INFO: Epoch 5":                         true,
		"Saving checkpoint at epoch 5":                    true,
		"Epoch 5 load: 0.1 step 7 loss 0.31":              true,
	} {
		if isPosition(line, true) != want {
			t.Errorf("%q: is a position in a later attempt: %t", line, !want)
		}
		if !isPosition(line, false) {
			t.Errorf("%q is no position in a first attempt", line)
		}
	}
}
