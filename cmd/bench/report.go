package main

import (
	"encoding/json"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
)

// report collects what was measured and prints it as a table or as JSON.
type report struct {
	rows    []row
	groups  map[string]int // place in rows, by part and name
	skipped []string
}

// row is one figure: its samples and, where there is one, the bar it must clear.
type row struct {
	Part    string    `json:"part"`
	Name    string    `json:"name"`
	Unit    string    `json:"unit"`
	Summary summary   `json:"summary"`
	Samples []float64 `json:"samples"`
	Bars    []bar     `json:"bars,omitempty"`
	Peers   []peer    `json:"peers,omitempty"`
}

// peer is the same figure of another program, measured in turns with ours.
type peer struct {
	Name    string  `json:"name"`
	Summary summary `json:"summary"`
	// Ratio is our median divided by the peer's.
	Ratio   float64 `json:"ratio"`
	samples []float64
}

// bar is an upper or a lower limit of one statistic of a figure.
type bar struct {
	Of      string  `json:"of"` // "median", "p99", "max", or a peer's name for the ratio to it
	Less    float64 `json:"less_than,omitempty"`
	AtLeast float64 `json:"at_least,omitempty"`
	Met     bool    `json:"met"`
}

func newReport() *report { return &report{groups: map[string]int{}} }

// figure declares a figure; samples are added later under the same part and name. Declared again, it stays as it is.
func (r *report) figure(f row) {
	if _, known := r.groups[f.Part+"/"+f.Name]; known {
		return
	}
	r.groups[f.Part+"/"+f.Name] = len(r.rows)
	r.rows = append(r.rows, f)
}

// add adds samples to a declared figure.
func (r *report) add(part, name string, samples ...float64) {
	i, ok := r.groups[part+"/"+name]
	if !ok {
		r.figure(row{Part: part, Name: name, Unit: "ms"})
		i = len(r.rows) - 1
	}
	r.rows[i].Samples = append(r.rows[i].Samples, samples...)
}

// compare adds samples of a peer to a declared figure.
func (r *report) compare(part, name, with string, samples ...float64) {
	f := &r.rows[r.groups[part+"/"+name]]
	i := slices.IndexFunc(f.Peers, func(p peer) bool { return p.Name == with })
	if i < 0 {
		i, f.Peers = len(f.Peers), append(f.Peers, peer{Name: with})
	}
	f.Peers[i].samples = append(f.Peers[i].samples, samples...)
}

// skip notes what was not measured, for the end of the table.
func (r *report) skip(format string, args ...any) {
	r.skipped = append(r.skipped, fmt.Sprintf(format, args...))
}

// finish computes the statistics and judges the bars. Figures without samples are left out.
func (r *report) finish() []row {
	var out []row
	for _, f := range r.rows {
		if len(f.Samples) == 0 {
			continue
		}
		f.Summary = summarize(f.Samples)
		statistics := map[string]float64{"median": f.Summary.Median, "p99": f.Summary.P99, "max": f.Summary.Max}
		for i := range f.Peers {
			p := &f.Peers[i]
			p.Summary = summarize(p.samples)
			p.Ratio = f.Summary.Median / p.Summary.Median
			statistics[p.Name] = p.Ratio
		}
		bars := f.Bars
		f.Bars = nil
		for _, b := range bars {
			if got, measured := statistics[b.Of]; measured {
				b.Met = got >= b.AtLeast && (b.Less == 0 || got < b.Less)
				f.Bars = append(f.Bars, b)
			}
		}
		out = append(out, f)
	}
	return out
}

func (r *report) table(w io.Writer) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "benchmark\tmetric\tunit\tn\tmin\tmedian\tp99\tmax\tpeer's median (ratio)\ttarget")
	for _, f := range r.finish() {
		s := f.Summary
		fmt.Fprintf(t, "%s\t%s\t%s\t%d\t%s\t%s\t%s\t%s\t%s\t%s\n", f.Part, f.Name, f.Unit, s.N, lab.FormatNumber(s.Min), lab.FormatNumber(s.Median), lab.FormatNumber(s.P99), lab.FormatNumber(s.Max), ratios(f.Peers), words(f.Bars))
	}
	for _, line := range r.skipped {
		_, _ = fmt.Fprintln(t, line) // Flush has the error
	}
	if err := t.Flush(); err != nil {
		return fmt.Errorf("print table: %w", err)
	}
	return nil
}

func ratios(peers []peer) string {
	var out []string
	for _, p := range peers {
		out = append(out, fmt.Sprintf("%s %s (%.2f)", p.Name, lab.FormatNumber(p.Summary.Median), p.Ratio))
	}
	return strings.Join(out, ", ")
}

func words(bars []bar) string {
	var out []string
	for _, b := range bars {
		verdict := "MISSED"
		if b.Met {
			verdict = "met"
		}
		limit := "< " + lab.FormatNumber(b.Less)
		if b.Less == 0 {
			limit = "≥ " + lab.FormatNumber(b.AtLeast)
		}
		out = append(out, fmt.Sprintf("%s %s: %s", b.Of, limit, verdict))
	}
	return strings.Join(out, ", ")
}

func (r *report) json(w io.Writer) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	out := struct {
		Cores   int      `json:"cores"`
		Go      string   `json:"go"`
		Figures []row    `json:"figures"`
		Skipped []string `json:"skipped,omitempty"`
	}{runtime.NumCPU(), runtime.Version(), r.finish(), r.skipped}
	if err := e.Encode(out); err != nil {
		return fmt.Errorf("print JSON: %w", err)
	}
	return nil
}
