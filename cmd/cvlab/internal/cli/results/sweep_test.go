package results

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/analysis"
	"github.com/deveronica/cvlab/ui/api"
)

func TestSweepSaysWhatToRunNext(t *testing.T) {
	var trials []analysis.Trial
	for _, lr := range []float64{0.001, 0.01, 0.1} {
		for seed := 1; seed <= 3; seed++ {
			trials = append(trials, analysis.Trial{
				ID: uint64(len(trials) + 1), Outcome: analysis.Completed, Value: 1 + math.Log10(lr)/10 + float64(seed)/100,
				Settings: []fsm.Param{{Key: "lr", Value: fmt.Append(nil, lr)}, {Key: "seed", Value: fmt.Append(nil, seed)}},
			})
		}
	}
	trials[0].Outcome = analysis.Diverged
	ranking := &api.Ranking{Metric: "val_acc", Goal: "max", Guessed: true}
	sent, err := json.Marshal(sweepReport{
		Sweep:    api.Sweep{ID: 1, Name: "vit", Project: "cats", User: "ana", Total: 9, Counts: map[fsm.Status]int{fsm.Completed: 9}, Ranking: ranking},
		Analysis: new(analysis.NewTable(trials).Analyze(ranking)),
	})
	var report sweepReport
	if err == nil {
		err = json.Unmarshal(sent, &report)
	}
	var out strings.Builder
	if err == nil {
		err = printSweep(&term.IO{Stdout: &out, Stderr: &out}, report)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Log("\n" + out.String())
	for _, want := range []string{
		"highest val_acc (guessed", "8 completed, 1 diverged", "MEAN OVER SEED", "0.92 ± 0.01", "matters", "try above lr 0.1, because the best value is at the edge",
		"cvlab rerun 9 --set 'lr=[0.032, 0.1, 1.0, 10.0]' --set 'seed=[1, 2, 3]'",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing", want)
		}
	}
}
