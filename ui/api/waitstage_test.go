package api

import "testing"

func TestWaitStage(t *testing.T) {
	for _, c := range []struct {
		before, after string
		same          bool
	}{
		{"gpu3: last seen 59s ago", "gpu3: last seen 1m2s ago", true},
		{"Retrying in 8s (attempt 2)", "Retrying in 7s (attempt 2)", true},
		{"in use outside the queue, 3.2 GiB free", "in use outside the queue, 900 MiB free", true},
		{"gpu3: last seen 5s ago", "gpu4: last seen 5s ago", false},
		{"Retrying in 8s (attempt 2)", "Retrying in 8s (attempt 3)", false},
		{"0 of 2 free; 3 ahead in line", "0 of 2 free; 2 ahead in line", false},
	} {
		if same := (Experiment{Reason: c.before}).WaitStage() == (Experiment{Reason: c.after}).WaitStage(); same != c.same {
			t.Errorf("%q and %q: same stage is %v, want %v", c.before, c.after, same, c.same)
		}
	}
	at := func(fraction float64) string {
		copying := &Transfer{What: "dataset pets", Nodes: []string{"gpu1"}}
		copying.Fraction = fraction
		return Experiment{Transfer: copying}.WaitStage()
	}
	if at(0.11) != at(0.19) || at(0.19) == at(0.21) {
		t.Errorf("want one stage per tenth, got %q, %q and %q", at(0.11), at(0.19), at(0.21))
	}
}
