package main

import (
	"encoding/csv"
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// metricNames is what a release read from one run. Each name has its last value, which shows that
// the name still refers to the same measurement.
type metricNames struct {
	Curves  map[string]float64 `json:"curves"`
	Summary map[string]float64 `json:"summary"` // the field "metrics" of the run
}

// replayInputs writes the files in the directory $0 to the run directory, and prints its "output".
const replayInputs = `cp -R "$0"/. "$CVLAB_RUN_DIR"; cd "$CVLAB_RUN_DIR"
	touch output; cat output; rm output`

// Goals, reports and scripts refer to metrics by name, so every name that a release read must keep
// working for the same input. New names are allowed. The list is the release's: never edit it.
func TestReleasedMetricNamesStay(t *testing.T) {
	needs.Slow(t)
	forEachReleaseWith(t, "metricnames.json", func(t *testing.T, r release) {
		l := newLab(t, 1, "--cpu-slots", "8")
		m := l.machines[0]
		r.extract(t, "metrics", l.dir)
		released := decodeJSON[map[string]metricNames](t, r.read(t, "metricnames.json"))
		inputs := slices.Sorted(maps.Keys(released))
		ids := map[string]uint64{}
		for _, input := range inputs {
			command := []string{"sh", "-ec", replayInputs, filepath.Join(l.dir, "metrics", input)}
			ids[input] = l.submit(m, api.AddRequest{Command: command, Project: input, Device: "cpu"})
		}
		for _, input := range inputs {
			l.waitStatus(m, ids[input], fsm.Completed)
			m.wantMetricNames(input, ids[input], released[input])
		}
		t.Run("former names", func(t *testing.T) { m.wantFormerNames(t, ids) })
	})
}

// formerNames asks for names that release 636ba69a or e41a3922 read. Its argument maps inputs to
// runs.
const formerNames = `
import json, sys
import cvlab_client as saved, current

ids = json.loads(sys.argv[1])
for input, values in {
    "average": {"PSNR": 22.5},
    "segmentation": {"validation/IoU": 0.5, "validation/accuracy": 0.875},
    "adversarial": {"loss": 0.625, "loss.1": 1.25},
    "several-words": {"loss": 0.5, "loss.1": 0.25, "acc": 0.9},
    "depth": {"rmse": 4.5},
}.items():
    id = ids["printed-" + input]
    for lab in saved.Lab(), current.Lab():
        run = lab.run(id)
        listed, = lab.runs(project=run.project)
        for name, last in values.items():
            assert run.value(name) == listed.value(name) == run.metrics(name).values[-1] == last, (name, run.data)
            assert name not in run.metrics(), name

run = current.Lab().run(ids["tensorboard-beside-a-table"])
assert run.value("train/metrics/mAP50(B)", "max") == 0.25, run.data
`

// wantFormerNames checks names of still earlier releases, with the Python client of 636ba69a.
func (m *machine) wantFormerNames(t *testing.T, ids map[string]uint64) {
	l := m.lab
	const project = "printed-adversarial"
	shown := m.must("project", "set", project, "--metric", "loss.1", "--goal", "min", "--json")
	if p := decodeJSON[api.Project](t, []byte(shown)); len(p.Warnings) > 0 || p.Top == nil || p.Top.Value != 1.25 {
		t.Errorf("with a former name as its goal, the project is %s", shown)
	}
	m.expect(t, 0, say("table --project "+project+" --metric loss.1"), "G_loss")
	if shown := m.must("show", word(ids[project])); strings.Contains(shown, "loss.1") {
		t.Errorf("show lists a former name:\n%s", shown)
	}

	releaseOf(t, "17").extract(t, "client", l.dir)
	l.must(os.WriteFile(filepath.Join(l.dir, "current.py"), []byte(m.must("example", "client")), 0o644))
	runs, err := json.Marshal(ids)
	l.must(err)
	python := exec.CommandContext(t.Context(), needs.Python(t, "json"), "-c", formerNames, string(runs))
	python.Dir = l.dir
	python.Env = append(processes.Environment(), "CVLAB_SERVER_URL=http://"+m.HTTP, "CVLAB_TOKEN="+l.tokenOf("ana"), "HOME="+l.dir)
	if out, err := python.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

func (m *machine) wantMetricNames(input string, id uint64, want metricNames) {
	l := m.lab
	t := m.lab.t
	t.Helper()
	all, err := m.client().Metrics(t.Context(), id, 0, 0)
	l.must(err)
	var current []string
	for _, s := range all.Series {
		current = append(current, s.Key)
	}

	// A renamed curve passes if the server resolves its former name.
	for name, last := range want.Curves {
		got, err := m.client().Metrics(t.Context(), id, 0, 0, name)
		l.must(err)
		i := slices.IndexFunc(got.Series, func(s api.MetricSeries) bool { return s.Key == name })
		if i < 0 {
			t.Errorf("%s: the curve %q is gone; the run has %q", input, name, current)
		} else if now := float64(got.Series[i].Last); now != last {
			t.Errorf("%s: the curve %q ends at %v, ended at %v", input, name, now, last)
		}
	}

	// Saved copies of the Python client look up the exact name in the run's record.
	var summary map[string]api.Value
	l.eventually(time.Minute, "the metrics of "+input, func() bool {
		summary = l.get(m, id).Metrics
		return len(summary) > 0 || len(current) == 0
	})
	for name, last := range want.Summary {
		if got, ok := summary[name]; !ok {
			t.Errorf("%s: the record lacks %q; the run has %q", input, name, current)
		} else if now := float64(got.Last); now != last {
			t.Errorf("%s: the record has %q at %v, had it at %v", input, name, now, last)
		}
	}
}

// wantCurves checks that an experiment has the curves of a CSV text. It may have others too.
func (m *machine) wantCurves(id uint64, text string) {
	t := m.lab.t
	t.Helper()
	want := parseCurves(t, text)
	args := append([]string{"metrics", "--csv", word(id), "--"}, slices.Sorted(maps.Keys(want))...)
	if diff := cmp.Diff(want, parseCurves(t, m.must(args...))); diff != "" {
		t.Errorf("the curves of experiment %d differ (-want +got):\n%s", id, diff)
	}
}

// parseCurves returns the points in the output of "metrics --csv" as STEP=VALUE, by name.
func parseCurves(t testing.TB, text string) map[string][]string {
	t.Helper()
	rows, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	if len(rows) < 2 {
		t.Fatalf("%q has no curves: %v", text, err)
	}
	curves := map[string][]string{}
	for _, row := range rows[1:] {
		for i := 1; i < len(row); i++ {
			if name := rows[0][i]; row[i] != "" {
				curves[name] = append(curves[name], row[0]+"="+row[i])
			}
		}
	}
	return curves
}

// prometheusFamily describes a metric of /metrics.
type prometheusFamily struct {
	Type   string   `json:"type"`
	Labels []string `json:"labels"`
}

// wantPrometheus checks that m exports these metrics, and that their samples have these labels.
func (m *machine) wantPrometheus(families map[string]prometheusFamily) {
	t := m.lab.t
	t.Helper()
	text := string(m.fetch("/metrics"))
	for name, family := range families {
		if !strings.Contains(text, "# TYPE "+name+" "+family.Type+"\n") {
			t.Errorf("/metrics has lost the %s %s", family.Type, name)
		}
		for line := range strings.Lines(text) {
			fields := strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune("{,= ", r) })
			if fields[0] != name {
				continue
			}
			for _, label := range family.Labels {
				if !slices.Contains(fields, label) {
					t.Errorf("/metrics has lost the label %s in %s", label, line)
				}
			}
		}
	}
}
