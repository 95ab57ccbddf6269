package trainings

import "testing"

func TestEpochsStartAgain(t *testing.T) {
	for text, want := range map[string]bool{
		"Epoch 1/2\nEpoch 2/2\nEpoch 1/2\n":                        true,
		"{'epoch': 0.5}\n{'epoch': 1.5}\n{'epoch': 0.5}\n":         true,
		"EPOCH: [10]\nEPOCH: [20]\nEPOCH: [10]\n":                  true,
		"epochs=9\nEpoch 1, best epoch 1\nEpoch 2, best_epoch 1\n": false,
		"Epoch 1\nEpoch 9\nEpoch 1":                                false, // the next piece may begin with 0
	} {
		if got := (epochCounters{}).startAgain([]byte(text)); got != want {
			t.Errorf("%q: got %t", text, got)
		}
	}
}
