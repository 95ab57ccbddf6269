//go:build full

package main

import (
	"encoding/csv"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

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
