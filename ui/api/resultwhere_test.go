package api

import (
	"math"
	"testing"
)

func TestAPositionInEpochsIsNoStep(t *testing.T) {
	for want, r := range map[string]Result{
		"epoch 151":            {Epoch: 151, Step: 150.1082251082251},
		"epoch 159":            {Epoch: 159, Step: 160},
		"epoch 2, step 333800": {Epoch: 2, Step: 333800},
		"step 1":               {Epoch: Number(math.NaN()), Step: 1},
	} {
		if got := r.Where(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
