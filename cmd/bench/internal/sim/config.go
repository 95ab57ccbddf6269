package sim

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/deveronica/cvlab/fsm"
)

// tuningSeed is the first seed of the traces on which the planner's constants are tuned. The
// manual's figures come from other seeds.
const tuningSeed = 1001

// Values of --arrivals.
const (
	arrivalsRandom = "random"
	arrivalsReal   = "real"
	arrivalsMixed  = "mixed"
)

// Config is the command line of "bench sim".
type Config struct {
	Lab     Lab
	Options Options

	flags             *pflag.FlagSet
	file              string
	workload          Workload
	shares            Shares
	arrivals          string
	count             int
	seed              uint64
	variants, targets bool
	tuning            bool
	only              []string

	// Set by Prepare.
	traces    []Trace
	scenarios []scenario
}

// AddFlags defines the flags that set c.
func (c *Config) AddFlags(f *pflag.FlagSet) {
	c.flags = f
	f.StringVar(&c.file, "trace", "", "CSV file with the columns "+columns+" and optionally resumable,progress (default: generated traces)")
	f.IntVar(&c.Lab.Nodes, "nodes", 4, "number of machines")
	f.IntVar(&c.Lab.GPUs, "gpus", 8, "GPUs per machine")
	f.BoolVar(&c.variants, "variants", false, "also simulate cvlab with individual mechanisms disabled, and with jobs that provide more or less information")
	f.BoolVar(&c.targets, "targets", false, "simulate the scenarios that have targets, and show which are met")
	f.StringSliceVar(&c.only, "only", nil, "with --targets, the scenarios to simulate, such as r50,l0,l0p (default: all)")
	f.IntVar(&c.count, "traces", 30, "number of generated traces; their load cycles through 0.7, 0.8 and 0.9")
	f.Uint64Var(&c.seed, "seed", 1, "seed of the first generated trace")
	f.BoolVar(&c.tuning, "tuning", false, fmt.Sprint("use the traces that are set aside for tuning; same as --seed ", tuningSeed))
	f.StringVar(&c.arrivals, "arrivals", "", "arrival times of generated traces: random, real, or mixed to alternate (default: random, or mixed with --targets)")
	f.IntVar(&c.workload.Jobs, "jobs", 1500, "jobs per generated trace with random arrivals")
	f.DurationVar(&c.workload.Longest, "longest", 48*time.Hour, "longest run time in a generated trace")
	f.Float64Var(&c.workload.Sweeps, "sweeps", 0.02, "fraction of generated single-GPU submissions that are sweeps")
	f.Float64Var(&c.shares.Limits, "limits", 1, "fraction of generated submissions with a time limit")
	f.Float64Var(&c.shares.Resumable, "resumable", 0, "fraction of generated submissions that are resumable")
	f.Float64Var(&c.shares.Progress, "progress", 0, "fraction of generated submissions that report progress")
	f.DurationVar(&c.Options.MinSlice, "min-slice", fsm.DefaultMinSlice, "how long a job runs before it can be paused")
	f.DurationVar(&c.Options.CheckpointEvery, "checkpoint-every", 0, "interval between checkpoints, for which a pause waits (default: a job saves as soon as it is asked)")
	f.Float64Var(&c.Options.Estimates, "estimates", 0, "fraction of jobs whose estimated start is checked (default: about 500 jobs with --trace, 0.2 with --targets, otherwise 0)")
}

// Prepare checks the flags and reads the trace. Its errors are usage errors.
func (c *Config) Prepare() error {
	if err := c.check(); err != nil {
		return err
	}
	if c.tuning {
		c.seed = tuningSeed
	}
	estimates := 0.0
	switch {
	case c.targets:
		estimates = 0.2
		if c.arrivals == "" {
			c.arrivals = arrivalsMixed
		}
		if err := c.chooseScenarios(); err != nil {
			return err
		}
	case c.file != "":
		if err := c.read(); err != nil {
			return err
		}
		estimates = sampled(c.traces[0])
	default:
		c.traces = c.withShares(c.generate(), c.shares)
	}
	if !c.flags.Changed("estimates") {
		c.Options.Estimates = estimates
	}
	return nil
}

// sampled returns the fraction of a single trace's jobs whose estimates are checked by default. An
// estimate in a long queue costs as much as hundreds of plans.
func sampled(t Trace) float64 { return min(1, 500/float64(len(t))) }

func (c *Config) check() error {
	switch {
	case c.Lab.Nodes < 1 || c.Lab.Nodes > 10_000 || c.Lab.GPUs < 1 || c.Lab.GPUs > 64:
		return fmt.Errorf("--nodes %d --gpus %d: specify 1 to 10000 machines with 1 to 64 GPUs", c.Lab.Nodes, c.Lab.GPUs)
	case c.count < 1 || c.workload.Jobs < 1 || c.workload.Longest < time.Second:
		return errors.New("--traces and --jobs must be at least 1, and --longest at least 1s")
	case !slices.Contains([]string{"", arrivalsRandom, arrivalsReal, arrivalsMixed}, c.arrivals):
		return fmt.Errorf("--arrivals %q: specify random, real or mixed", c.arrivals)
	case c.Options.MinSlice < fsm.ShortestSlice || c.Options.MinSlice > fsm.LongestSlice:
		return fmt.Errorf("--min-slice %s: specify %s to %s", c.Options.MinSlice, fsm.ShortestSlice, fsm.LongestSlice)
	case c.Options.CheckpointEvery < 0 || c.Options.CheckpointEvery > fsm.LongestSlice:
		return fmt.Errorf("--checkpoint-every %s: specify 0 to %s", c.Options.CheckpointEvery, fsm.LongestSlice)
	case len(c.only) > 0 && !c.targets:
		return errors.New("--only chooses among the scenarios of --targets: add that flag")
	}
	for i, share := range []float64{c.shares.Limits, c.shares.Resumable, c.shares.Progress, c.Options.Estimates} {
		if !(share >= 0 && share <= 1) {
			return fmt.Errorf("--%s %v: specify a fraction from 0 to 1", []string{"limits", "resumable", "progress", "estimates"}[i], share)
		}
	}
	for _, exclusive := range [][]string{
		{"targets", "trace", "variants", "limits", "resumable", "progress"},
		{"trace", "limits", "resumable", "progress", "arrivals", "tuning"},
		{"tuning", "seed"},
	} {
		if i := slices.IndexFunc(exclusive[1:], c.flags.Changed); i >= 0 && c.flags.Changed(exclusive[0]) {
			return fmt.Errorf("--%s does not apply with --%s: remove one of them", exclusive[1+i], exclusive[0])
		}
	}
	return nil
}

func (c *Config) chooseScenarios() error {
	var names []string
	for _, s := range scenarios() {
		names = append(names, s.name)
		if len(c.only) == 0 || slices.Contains(c.only, s.name) {
			c.scenarios = append(c.scenarios, s)
		}
	}
	for _, name := range c.only {
		if !slices.Contains(names, name) {
			return fmt.Errorf("--only %q: choose from %s", name, strings.Join(names, ", "))
		}
	}
	return nil
}

func (c *Config) read() error {
	file, err := os.Open(c.file)
	if err != nil {
		return fmt.Errorf("--trace: %w", err)
	}
	trace, err := ReadTrace(file, c.Lab)
	err = errors.Join(err, file.Close())
	if err != nil {
		return fmt.Errorf("%s: %w", c.file, err)
	}
	c.traces = []Trace{trace}
	return nil
}

// generate returns the generated traces, with a time limit on every job.
func (c *Config) generate() (traces []Trace) {
	for i := range c.count {
		w := c.workload
		w.Load = 0.7 + 0.1*float64(i%3)
		generate := w.Generate
		if c.arrivals == arrivalsReal || (c.arrivals == arrivalsMixed && i%2 == 1) {
			generate = w.Sample
		}
		traces = append(traces, generate(c.Lab, c.seed+uint64(i)))
	}
	return traces
}

func (c *Config) withShares(generated []Trace, s Shares) (traces []Trace) {
	for i, t := range generated {
		traces = append(traces, s.Apply(t, c.seed+uint64(i)))
	}
	return traces
}

// Run simulates what Prepare has set up. It writes tables to text, and JSON to data unless that is
// nil.
func (c *Config) Run(ctx context.Context, text, data io.Writer) error {
	run := c.runPolicies
	if c.targets {
		run = c.runTargets
	}
	var tables strings.Builder
	results, err := run(ctx, &tables)
	if err != nil {
		return err
	}
	if data != nil {
		err = json.NewEncoder(data).Encode(results)
	}
	if err == nil {
		_, err = io.WriteString(text, tables.String())
	}
	if err != nil {
		return fmt.Errorf("print the results: %w", err)
	}
	return nil
}

const legend = "geometric means, with the ratio to easy in parentheses"

func (c *Config) runTargets(ctx context.Context, to *strings.Builder) (any, error) {
	a, err := c.assess(ctx, c.scenarios)
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(to, "%d traces from seed %d with %s arrivals on %d × %d GPUs: %s\n\n", c.count, c.seed, c.arrivals, c.Lab.Nodes, c.Lab.GPUs, legend)
	return map[string]any{"targets": a.targets}, a.print(to, c.arrivals == arrivalsMixed && c.count > 1)
}

func (c *Config) runPolicies(ctx context.Context, to *strings.Builder) (any, error) {
	policies := Policies(c.Options)
	own := len(policies) - 1
	if c.variants {
		policies = append(policies, Variants()...)
	}
	rows, err := Play(ctx, c.traces, c.Lab, policies)
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(to, "%d × %d jobs on %d × %d GPUs: %s\n\n", len(c.traces), len(c.traces[0]), c.Lab.Nodes, c.Lab.GPUs, legend)
	if err := errors.Join(Print(to, rows), PrintPauses(to, rows[own])); err != nil {
		return nil, err
	}
	if e := rows[own].Estimates(); e.known()+e.Unknown > 0 {
		fmt.Fprintf(to, "\nestimated starts: %s\n", e)
	}
	if c.variants {
		o, err := Cvlab(ctx, c.traces[0], c.Lab, Options{RoughLimits: true, Estimates: sampled(c.traces[0])})
		if err != nil {
			return nil, err
		}
		e := countEstimates(c.traces[0], o)
		fmt.Fprintf(to, "\nfirst trace, rough limits: %d runs started within the range estimated at submission, %d before it and %d after it\n", e.Within, e.Before, e.After)
	}
	first := map[string]Figures{}
	for _, r := range rows {
		first[r.Policy] = r.Traces[0]
	}
	return map[string]any{"policies": first}, nil
}
