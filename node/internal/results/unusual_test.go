package results

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/pick"
)

func TestACheckpointWithAnUnusualName(t *testing.T) {
	const pickle, archive = "\x80\x04\x95", "PK\x03\x04"
	for _, c := range []struct {
		name, content string
		isFound       bool
	}{
		{"checkpoint/ckpt.t7", archive, true},
		{"best.pkl", pickle, true},
		{"checkpoint/vocab.pkl", pickle, false},
		{"model.ckpt-2.data-00000-of-00001", "tensors", false},
	} {
		m := newMachine(t)
		e := m.train(peaksEarly(true), nil)
		dir := m.dirs.of(runs.Of(m.View().Attempt(e.Token)))
		best, err := os.Stat(filepath.Join(dir, "best.pt"))
		fixture.Must(t, err)
		m.store(m.View().Attempt(e.Token), map[string]simFile{c.name: {[]byte(c.content), best.ModTime()}})
		for _, usual := range []string{"best.pt", "last.pt"} {
			fixture.Must(t, os.Remove(filepath.Join(dir, usual)))
		}
		picker := pick.Picker{View: m.View(), Charts: m.charts, Files: m.gate.ForUser("ana", false)}
		name, _, why, err := picker.Best(t.Context(), e, &api.Ranking{Metric: "val_acc", Goal: "max"})
		reasons := message.All(append(why, picker.Guesses...)).String()
		isLabelled := strings.Contains(reasons, "saved at epoch 2") && strings.Contains(reasons, "such an extension")
		if (name == c.name) != c.isFound || isLabelled != c.isFound {
			t.Errorf("%s: got %q, because %s: %v", c.name, name, reasons, err)
		}
	}
}
