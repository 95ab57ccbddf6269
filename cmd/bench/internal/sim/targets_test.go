package sim

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

func configure(t *testing.T, args string) (*Config, error) {
	t.Helper()
	c := &Config{}
	flags := pflag.NewFlagSet("sim", pflag.ContinueOnError)
	c.AddFlags(flags)
	if err := flags.Parse(strings.Fields(args)); err != nil {
		t.Fatal(err)
	}
	return c, c.Prepare()
}

func TestInvalidFlagsAreNamed(t *testing.T) {
	for args, want := range map[string]string{
		"--resumable 50": "--resumable 50: specify a fraction", "--limits NaN": "--limits NaN", "--arrivals philly": "random, real or mixed",
		"--only r50": "--targets", "--targets --only r5": "choose from r50", "--targets --progress 1": "--progress does not apply",
		"--trace a.csv --resumable 1": "--resumable does not apply", "--tuning --seed 2": "--seed does not apply",
		"--min-slice 0": "--min-slice 0s", "--checkpoint-every -1s": "--checkpoint-every", "--trace testdata/none.csv": "none.csv",
	} {
		if _, err := configure(t, args); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", args, err, want)
		}
	}
}

func TestTargetsAreJudged(t *testing.T) {
	row := func(mean, longest float64) Row { return Row{Traces: []Figures{{MeanWait: mean, LongestWait: longest}}} }
	all := scenarios()
	easy := row(100, 1000)
	sliced := row(40, 1300)
	sliced.Traces[0].Lost = 0.02
	o := Outcome{Starts: []time.Duration{9, 10, 20, 21, 15}}
	for job := range o.Starts {
		o.Estimates = append(o.Estimates, Estimate{Job: job, Known: job < 4, Earliest: 10, Latest: 20})
	}
	sliced.Traces[0].Estimates = countEstimates(make(Trace, 5), o)
	var a assessment
	a.add(result{all[0], easy, sliced})
	a.add(result{all[2], easy, row(100, 1200)})
	a.add(result{all[3], easy, row(105, 600)})
	var text strings.Builder
	if err := a.print(&text, false); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"r50 mean delay / EASY's 0.400 ≤ 0.4 met", "r50 longest delay / EASY's 1.300 ≤ 1.25 missed",
		"r50 % of GPU time lost to pauses 2.000 < 2 missed", "r50 % of starts within their range 50.000 ≥ 80 missed",
		"l0 longest delay / EASY's 1.200 ≤ 1.1 missed", "l0p mean delay / EASY's 1.050 ≤ 1.1 met",
		"l0p mean delay / that without progress 1.050 ≤ 1 missed", "l0p longest delay / that without progress 0.500 ≤ 1 met",
		"r50: 80 % of 5 sampled runs that had to wait got a range; 50.0 % of these started within it, 25.0 % before and 25.0 % after",
	} {
		if !strings.Contains(strings.Join(strings.Fields(text.String()), " "), want) {
			t.Errorf("%q is missing in\n%s", want, &text)
		}
	}
}

func TestTargetsAsJSON(t *testing.T) {
	needs.Slow(t)
	c, err := configure(t, "--targets --only r50,l100 --traces 2 --nodes 1 --gpus 4 --jobs 100")
	if err != nil {
		t.Fatal(err)
	}
	var text, data strings.Builder
	if err := c.Run(t.Context(), &text, &data); err != nil {
		t.Fatal(err)
	}
	var got struct{ Targets []Target }
	if err := json.Unmarshal([]byte(data.String()), &got); err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, target := range got.Targets {
		names = append(names, target.Scenario)
	}
	if !slices.Equal(slices.Compact(names), []string{"r50", "l100"}) || !strings.Contains(text.String(), "mean delay / EASY's") {
		t.Errorf("%s\n%s", &data, &text)
	}
}
