package metrics

import (
	"math"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cluster/runs/metrics/internal/mlflow"
)

func TestMLflowValuesHaveTheEpochOfTheirStep(t *testing.T) {
	p := newPlace(t)
	dir := "mlruns/0/" + strings.Repeat("a", 32)
	p.write(dir+"/metrics/acc", "1 0.5 49\n3 0.6 60\n")
	p.write(dir+"/metrics/epoch", "2 3 49\n")
	files, err := Dir(p.dir).Find(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	store := mlflow.Stores(files)[0]
	s := p.run.newStoreSource(store, nil)
	_, err = p.run.readStore(t.Context(), s, store, true)
	if acc := s.pending["acc"]; err != nil || len(acc) != 2 || acc[0].Epoch != 3 || !math.IsNaN(acc[1].Epoch) {
		t.Errorf("acc is %v: %v", acc, err)
	}
}
