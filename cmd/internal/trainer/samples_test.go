package trainer

import (
	"fmt"
	"image/png"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSamplesShowWhatTheModelDoes(t *testing.T) {
	dir := t.TempDir()
	cfg, err := ParseConfig([]byte("run_name: a\nepochs: 2\nepoch_seconds: 0\n"), nil)
	if err != nil {
		t.Fatal(err)
	}
	r, err := newRun(cfg, places{logs: dir, checkpoints: filepath.Join(dir, "checkpoints")}, streams{stdout: io.Discard, stderr: io.Discard})
	if err == nil {
		err = r.fit(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	for epoch := 1; epoch <= 2; epoch++ {
		data, err := os.ReadFile(filepath.Join(dir, "a", "samples", fmt.Sprintf("epoch_%03d.png", epoch)))
		if err == nil {
			_, err = png.Decode(strings.NewReader(string(data)))
		}
		if err != nil {
			t.Error(err)
		}
	}
	table, err := os.ReadFile(filepath.Join(dir, "a", "predictions.csv"))
	if err != nil {
		t.Fatal(err)
	}
	right := 0
	for line := range strings.Lines(string(table)) {
		if cells := strings.Split(line, ","); cells[1] == cells[2] {
			right++
		}
	}
	if got, want := float64(right)/float64(r.val.Len()), r.at.History[1].Accuracy; got != want {
		t.Errorf("the predictions have the accuracy %v, the metrics %v", got, want)
	}
}
