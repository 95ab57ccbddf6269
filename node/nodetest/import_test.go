//go:build full

package nodetest_test

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
)

// What cvlab-kit has left in its logs is seen from every machine like a run of the cluster's own, and is there once.
func TestImportedRunsAreLikeOthers(t *testing.T) {
	lab := nodetest.Start(t, 2)
	logs := t.TempDir()
	old := time.Now().Add(-time.Hour)
	for name, text := range map[string]string{
		"cats/good.csv": "step,loss\n1,0.5\n2,0.25\n", "cats/good_config.yaml": "agent: supervised\nepochs: 2\nlr: 0.1\n",
		"cats/short.csv": "step,loss\n1,0.5\n", "cats/short_config.yaml": "epochs: 9\n", "cats/notes.csv": "what\n",
	} {
		path := filepath.Join(logs, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(path, old, old); err != nil {
			t.Fatal(err)
		}
	}
	here, other := lab.Nodes[0], lab.Nodes[1]
	take := func(dry bool) map[string]api.Imported {
		t.Helper()
		told := map[string]api.Imported{}
		err := here.Client().Import(t.Context(), api.ImportRequest{Dir: logs, DryRun: dry}, func(x api.Imported) { told[x.Run] = x })
		if err != nil {
			t.Fatal(err)
		}
		return told
	}

	if got := take(true); got["cats/good"].State != api.ImportWould || got["cats/short"].State != api.ImportWould || !strings.Contains(got[""].Message, "notes.csv") {
		t.Errorf("a dry run tells %+v", got)
	}
	first := take(false)
	good, short := first["cats/good"].Experiment, first["cats/short"].Experiment
	if good == 0 || short == 0 {
		t.Fatalf("told %+v", first)
	}
	d := other.WaitStatus(good, fsm.Completed)
	if d.Project != "cats" || d.Name != "good" || !strings.Contains(d.Config, "lr: 0.1") || d.EndedAt == nil || !d.EndedAt.Round(time.Second).Equal(old.UTC().Round(time.Second)) {
		t.Errorf("the other machine shows %+v", d)
	}
	if got := d.Metrics["loss"]; got.Last != 0.25 || got.Max != 0.5 {
		t.Errorf("lists show %+v", d.Metrics)
	}
	if d = other.WaitStatus(short, fsm.Failed); d.Message != "stopped after epoch 1 of 9" {
		t.Errorf("a run that broke off: %+v", d)
	}
	if got, err := other.Client().Metrics(t.Context(), good, 0, 100); err != nil || len(got.Series) != 1 || got.Series[0].Last != 0.25 {
		t.Errorf("its curves: %+v, %v", got, err)
	}
	until(t, "the other machine to list its results", func(ctx context.Context) bool {
		d, err := other.Client().Get(ctx, good)
		return err == nil && d.Metrics["loss"] == api.Value{Last: 0.25, Min: 0.25, Max: 0.5}
	})

	// An import that broke off between the fact and the files is taken up by the next.
	lost := filepath.Join(here.DataDir(), "runs", strconv.FormatUint(short, 10), "1")
	if err := os.RemoveAll(lost); err != nil {
		t.Fatal(err)
	}
	again := take(false)
	if again["cats/good"].State != api.ImportKnown || again["cats/short"].Experiment != short {
		t.Errorf("the second import tells %+v", again)
	}
	if _, err := os.Stat(filepath.Join(lost, "logs", "cats", "short.csv")); err != nil {
		t.Errorf("its files did not come again: %v", err)
	}
	page, err := here.Client().Queue(t.Context(), api.QueueQuery{})
	if err != nil || len(page.Experiments) != 2 {
		t.Errorf("there are %d experiments, %v", len(page.Experiments), err)
	}
}
