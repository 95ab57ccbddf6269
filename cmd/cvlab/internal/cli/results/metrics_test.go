package results

import (
	"bytes"
	"math"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
)

func TestShowMetrics(t *testing.T) {
	nan, since := api.Number(math.NaN()), api.Number(17)
	m := api.Metrics{Series: []api.MetricSeries{
		{Key: "acc\x1b[2J", Count: 2, Last: 0.5, LastStep: 20, Least: 0.25, Most: 0.5, MostStep: 20, Split: "test", Steps: []api.Number{10, 20}, Values: []api.Number{0.25, 0.5}},
		{Key: "loss", Count: 900, Last: nan, LastStep: 20, Diverged: &since, Least: nan, Most: nan, Steps: []api.Number{10, 15, 20}, Values: []api.Number{3, 123456, nan}, Min: []api.Number{1, 2, nan}},
	}}
	for _, c := range []struct {
		csv          bool
		want, errors string
	}{
		{false, "METRIC   LAST  AT STEP  MIN   MAX  VALUES  BEST  AT STEP  SPLIT\n" +
			"acc\ufffd[2J  0.5   20       0.25  0.5  2       0.5   20       test   ▁█\n" +
			"loss     nan   20       -     -    900     -     -        -      ▁█\nloss diverged: no numeric values since step 17\n", ""},
		{true, "step,acc\x1b[2J,loss\n10,0.25,3\n15,,123456\n20,0.5,nan\n", "loss has 900 values; downsampled to 3"},
	} {
		var out, errs bytes.Buffer
		ios := &term.IO{Stdout: &out, Stderr: &errs}
		if err := showMetrics(ios, 7, m, nil, c.csv); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(c.want, out.String()); diff != "" {
			t.Errorf("csv %t (-want +got)\n%s", c.csv, diff)
		}
		if !strings.Contains(errs.String(), c.errors) {
			t.Errorf("said %q", errs.String())
		}
	}
	ios := &term.IO{Stdout: new(bytes.Buffer), Stderr: new(bytes.Buffer)}
	if err := showMetrics(ios, 7, m, []string{"F1"}, false); err == nil || !strings.Contains(err.Error(), "no metric \"F1\"\nList its metrics with: cvlab metrics 7") {
		t.Error(err)
	}
	if err := showMetrics(ios, 7, api.Metrics{Error: "its files cannot be reached"}, nil, false); err == nil {
		t.Error("no error for files that cannot be reached")
	}
}

func TestEpochsFromZeroAreExplained(t *testing.T) {
	for _, c := range []struct {
		step           api.Number
		inEpochs, want bool
	}{{4, true, true}, {3, true, false}, {4, false, false}} {
		screen := &term.Buffer{Width: 80}
		printResult(&term.IO{Stdout: screen}, api.Experiment{Result: &api.Result{Epoch: 3, Step: c.step}},
			api.Metrics{Series: []api.MetricSeries{{InEpochs: c.inEpochs}}})
		if strings.Contains(screen.String(), "the program's epoch 3 ends at 4") != c.want {
			t.Errorf("%+v:\n%s", c, screen)
		}
	}
}

func TestCSVHasEveryValueOfARepeatedStep(t *testing.T) {
	var out bytes.Buffer
	err := metricsCSV(&term.IO{Stdout: &out}, api.Metrics{Series: []api.MetricSeries{
		{Key: "iou", Steps: []api.Number{250, 250, 100, 250}, Values: []api.Number{1, 2, 3, 4}},
		{Key: "loss", Steps: []api.Number{250, 300}, Values: []api.Number{9, 8}},
	}})
	if want := "step,iou,loss\n100,3,\n250,1,9\n250,2,\n250,4,\n300,,8\n"; err != nil || out.String() != want {
		t.Errorf("got %q, %v; want %q", out.String(), err, want)
	}
}

func TestMetricsOfTrainings(t *testing.T) {
	m := api.Metrics{Series: []api.MetricSeries{{Key: "#2/val/acc", Training: 2}}}
	for key, found := range map[string]bool{"val/acc": true, "acc": true, "#2/val/acc": true, "loss": false} {
		ios := &term.IO{Stdout: new(bytes.Buffer), Stderr: new(bytes.Buffer)}
		if err := showMetrics(ios, 7, m, []string{key}, false); (err == nil) != found {
			t.Errorf("%s: error %v", key, err)
		}
	}
}
