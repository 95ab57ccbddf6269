package assistant

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// tools implements the tools that an assistant can call.
type tools struct{ client *client.Client }

type nothing struct{}

func (t tools) lab(ctx context.Context, _ nothing) (string, error) {
	devices, err := t.client.Devices(ctx)
	if err != nil {
		return "", err
	}
	cluster, err := t.client.Cluster(ctx)
	if err != nil {
		return "", err
	}
	queue, err := t.client.Queue(ctx, api.QueueQuery{Limit: 1})
	if err != nil {
		return "", err
	}
	var l list
	if cluster.Trouble != "" {
		l.line("Cluster problem: %s", clean(cluster.Trouble))
	}
	for _, s := range fsm.Statuses() {
		if n := queue.Counts[s]; n > 0 {
			l.line("%d experiments are %s", n, s)
		}
	}
	if free, err := t.client.Availability(ctx); err == nil { // the rest is useful without it
		l.unless(free.Text(time.Now().UTC()), "Available to a new experiment on one machine (UTC): %s")
	}
	for _, d := range devices {
		l.line("")
		state := d.State
		if d.Draining || d.NoExec {
			state += ", not accepting new work"
		}
		l.line("machine %s: %s", clean(d.Name), state)
		for _, g := range d.GPUs {
			if d.Offline() {
				l.line("  GPU %d, %s: offline", g.Index, clean(g.Name))
				continue
			}
			holder := "free"
			switch {
			case len(g.Holders) > 1:
				holder = "shared by experiments"
				for _, h := range g.Holders {
					holder += fmt.Sprintf(" %d", h.Experiment)
				}
			case g.Experiment != nil:
				holder = fmt.Sprintf("experiment %d", *g.Experiment)
			case g.State == "kept" && g.Kept != nil:
				holder = clean(g.Kept.Text(time.Now().UTC())) + ", times in UTC"
			case g.State != "idle":
				holder = g.State
			}
			l.line("  GPU %d, %s: %s; %.0f of %.0f GiB used, %.0f%% utilization", g.Index, clean(g.Name), holder, float64(g.MemoryUsed)/(1<<30), float64(g.MemoryTotal)/(1<<30), g.Utilization)
		}
		for _, w := range append(slices.Clone(d.Faults), d.Warnings...) {
			l.line("  warning: %s", clean(w))
		}
	}
	return l.String(), nil
}

type findInput struct {
	Text   string   `json:"text,omitempty" jsonschema:"search terms that must all match; also accepts filters such as user:ana, project:vit, tag:best, lr<0.01 and val_acc>=0.9"`
	Status []string `json:"status,omitempty" jsonschema:"any of pending, running, held, completed, failed, cancelled"`
	Sweep  uint64   `json:"sweep,omitempty" jsonschema:"ID of the sweep's first experiment"`
	Sort   string   `json:"sort,omitempty" jsonschema:"id, created, started, ended, queue, best.NAME (best run first), metrics.NAME (last value), min.NAME, max.NAME or params.KEY; prefix with - to reverse the order"`
	Limit  int      `json:"limit,omitempty" jsonschema:"maximum number of results, 1 to 100; defaults to 20"`
	Cursor string   `json:"cursor,omitempty" jsonschema:"cursor returned by the previous page"`
}

func (t tools) find(ctx context.Context, in findInput) (string, error) {
	q := api.QueueQuery{Text: in.Text, Sweep: in.Sweep, Sort: in.Sort, Limit: min(max(in.Limit, 0), 100), Cursor: in.Cursor}
	q.Limit = cmp.Or(q.Limit, 20)
	for _, s := range in.Status {
		q.Status = append(q.Status, fsm.Status(s))
	}
	found, err := t.client.Queue(ctx, q)
	if err != nil {
		return "", err
	}
	var l list
	var counts []string
	for _, s := range fsm.Statuses() {
		if n := found.Counts[s]; n > 0 {
			counts = append(counts, fmt.Sprintf("%d %s", n, s))
		}
	}
	if len(counts) == 0 {
		return "No experiment matches.\n", nil
	}
	l.line("Matches in all statuses: %s.", strings.Join(counts, ", "))
	for _, e := range found.Experiments {
		l.line("%s", summary(e))
	}
	if found.Next != "" {
		l.line("More results: pass cursor %q for the next page. Narrow the search if you need only some.", found.Next)
	}
	return l.String(), nil
}

// summary describes an experiment in one line.
func summary(e api.Experiment) string {
	status := string(e.Status)
	if e.Paused != nil {
		status = "paused"
	}
	parts := []string{fmt.Sprintf("%d %s %s, project %s, user %s", e.ID, status, phrase(e.Name), phrase(e.Project), clean(e.User))}
	for _, p := range e.Params {
		parts = append(parts, fmt.Sprintf("%s=%s", clean(p.Key), clean(string(p.Value))))
	}
	if e.Result != nil {
		parts = append(parts, resultRow(e.Result))
	}
	for _, name := range metricNames(e) {
		v := e.Metrics[name]
		parts = append(parts, fmt.Sprintf("%s last %s (min %s, max %s)", clean(name), value(v.Last), value(v.Min), value(v.Max)))
	}
	now := time.Now().UTC()
	switch p := e.Progress; {
	case e.Stalled():
		parts = append(parts, "remaining time unknown (read_stacks shows where it is stuck)")
	case p != nil && e.Status == fsm.Running:
		parts = append(parts, fmt.Sprintf("%.0f%% done", 100*p.Fraction))
	}
	if e.ExpectedStart != nil || e.ExpectedEnd != nil {
		parts = append(parts, e.ExpectedText(now))
	}
	if e.Paused != nil {
		parts = append(parts, clean(e.Paused.Reason))
	}
	why := cmp.Or(e.Reason, e.ErrorLine, e.Message)
	for _, c := range e.Conditions {
		if c.Message != why {
			parts = append(parts, describe(c, now))
		}
	}
	if why != "" {
		parts = append(parts, phrase(why))
	}
	return strings.Join(parts, "; ")
}

// describe formats a condition. It quotes the text, which may contain a program's output.
func describe(c api.Condition, now time.Time) string {
	text := fmt.Sprintf("%s: %q", clean(string(c.Severity)), clean(c.Text(now)))
	if c.Remedy != "" {
		text += fmt.Sprintf(" (remedy: %q)", clean(c.Remedy))
	}
	return text
}

// resultRow describes a run's metrics at the step where its goal is best.
func resultRow(r *api.Result) string {
	if r.Diverged {
		return "diverged (NaN or infinite to the end), so it is not ranked"
	}
	text := fmt.Sprintf("best %s %s", clean(r.Ranking.Metric), value(r.Value))
	if at := r.Where(); at != "" {
		text += " at " + at
	}
	if r.Ranking.Fallback {
		text += " (fallback to a training metric)"
	}
	var others []string
	for _, name := range slices.Sorted(maps.Keys(r.Values)) {
		if name != r.Ranking.Metric && !slices.Contains(r.Final, name) && len(others) < fsm.MaxMetrics {
			others = append(others, clean(name)+" "+value(r.Values[name]))
		}
	}
	if len(others) > 0 {
		text += " (at that step: " + strings.Join(others, ", ") + ")"
	}
	for _, name := range r.Final[:min(len(r.Final), fsm.MaxMetrics)] {
		text += "; final " + clean(name) + " " + value(r.Values[name])
	}
	return text
}

// metricNames returns only the first few metric names, since a run may report twenty.
func metricNames(e api.Experiment) []string {
	names := slices.Sorted(maps.Keys(e.OwnMetrics()))
	return names[:min(len(names), 6)]
}

type oneInput struct {
	ID uint64 `json:"id" jsonschema:"experiment ID"`
}

func (t tools) show(ctx context.Context, in oneInput) (string, error) {
	d, err := t.client.Get(ctx, in.ID)
	if err != nil {
		return "", err
	}
	var l list
	l.line("%s", summary(d.Experiment))
	l.line("submitted %s", when(d.CreatedAt))
	l.unless(d.Message, "outcome or hold reason: %s")
	if r := d.Resumable; r.Reason != "" && !d.Status.Ended() {
		l.line("resumable: %t; %s", r.Value, clean(r.Reason))
	}
	for _, a := range d.Attempts {
		span := "assigned " + when(a.AssignedAt)
		if a.StartedAt != nil {
			span = "started " + when(*a.StartedAt)
		}
		if a.EndedAt != nil {
			span += ", ended " + when(*a.EndedAt)
		}
		l.line("attempt %d on %s, %d GPUs: %s; %s", a.Number, clean(a.Node), len(a.GPUs), span, clean(cmp.Or(a.Sentence, string(a.Class), string(a.State))))
		l.resources("", a.Resources)
		for _, p := range a.Parts {
			l.resources(fmt.Sprintf("rank %d ", p.Rank), p.Resources)
		}
	}
	if len(d.Checkpoints) > 0 {
		l.line("latest checkpoint: %s, saved %s", phrase(d.Checkpoints[0].Path), when(d.Checkpoints[0].At))
	}
	if d.Notes != "" {
		l.WriteString(quoted("notes", d.Notes))
	}
	if d.Tail != "" {
		l.WriteString(quoted("last lines of output", d.Tail))
	}
	config := d.Config
	if len(config) > maxText {
		config = config[:maxText] + "\n(shortened)"
	}
	if config != "" {
		l.WriteString(quoted("config", config))
	}
	if len(d.Spec.Command) > 0 {
		l.line("command: %s", phrase(strings.Join(d.Spec.Command, " ")))
	}
	return l.String(), nil
}

// resources adds a line about an attempt's own usage, if it was measured.
func (l *list) resources(prefix string, r *api.Resources) {
	if r != nil {
		l.line("  %sCPU: %s. Memory: %s. I/O: %s", prefix, r.CPUText(), r.MemoryText(), r.IOText())
	}
}

func (t tools) stacks(ctx context.Context, in oneInput) (string, error) {
	stacks, err := t.client.Stacks(ctx, in.ID, 0)
	if err != nil {
		return "", err
	}
	text := stacks.Text(time.Now().UTC())
	if len(text) > maxText {
		text = text[:maxText] + "\n(shortened)"
	}
	return quoted("stacks", text), nil
}

func (t tools) why(ctx context.Context, in oneInput) (string, error) {
	w, err := t.client.Why(ctx, in.ID)
	if err != nil {
		return "", err
	}
	return explain(w, time.Now().UTC()), nil
}

func explain(w api.Explanation, now time.Time) string {
	var l list
	l.line("%s", clean(w.Headline(now)))
	l.unless(w.Subtitle(), "%s")
	conditions := w.Conditions
	for _, c := range conditions.Without(api.ConditionDiagnosis) { // it is among the hints
		l.line("%s", describe(c, now))
	}
	if conditions.Has(api.ConditionStalled) {
		l.line("remaining time unknown")
	}
	if w.HasStacks {
		l.line("read_stacks shows where it stalled")
	}
	if w.StartsBy != nil {
		l.line("promised to start by %s", api.DeadlineText(*w.StartsBy, now))
	}
	if w.Left != nil {
		l.line("finishes %s, based on: %s", w.Left.Text(now), clean(w.Left.Basis))
	}
	for _, text := range slices.Concat(w.Waited, w.Hints) {
		l.line("%s", clean(text))
	}
	l.unless(w.Start, "what would start it: %s")
	if w.Estimate != nil {
		l.line("starts in %s, based on: %s", w.Estimate.LeftText(now), clean(w.Estimate.Basis))
	}
	l.unless(w.NoEstimate, "no time estimate: %s")
	if len(w.Blocking) > 0 {
		l.line("waiting for experiments %s", numbers(w.Blocking[:min(len(w.Blocking), 20)]))
	}
	for _, n := range w.Nodes {
		l.line("%s: %s", clean(n.Name), clean(n.Sentence))
	}
	for _, g := range w.GPUs {
		if g.Kept != nil {
			l.line("%s GPU %d: %s", clean(g.Name), g.Index, clean(g.Kept.Text(now)))
		}
	}
	if !w.Status.Ended() {
		l.line("Times are in UTC; the current time is %s.", when(now))
	}
	return l.String()
}

func numbers(ids []uint64) string { return strings.Trim(fmt.Sprint(ids), "[]") }
