package queue

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func showCommand(env *cli.Env) *cobra.Command {
	return cli.ExperimentCommand(env, "show", "Show an experiment and its attempts", func(ctx context.Context, c *client.Client, id uint64) (api.Detail, error) { return c.Get(ctx, id) }, printDetail)
}

func printDetail(ios *term.IO, _ uint64, d api.Detail) error {
	line := func(key, value string) {
		if value != "" {
			fmt.Fprintf(ios.Stdout, "%-10s %s\n", key, term.Plain(value))
		}
	}
	line("experiment", fmt.Sprintf("%d  %s", d.ID, d.Name))
	line("status", display.Status(d.Experiment))
	line("why", display.Note(d.Experiment))
	printExpected(line, d.Experiment, time.Now())
	line("result", display.Result(d.Result))
	line("project", d.Project)
	line("user", d.User)
	line("priority", d.Priority.String())
	if !d.Status.Ended() || d.Resumable.Record != "" {
		line("resumable", resumableText(d.Resumable))
	}
	line("needs", display.Device(d.Spec.Device))
	if d.Sweep != nil {
		line("sweep", fmt.Sprintf("%d  %s", *d.Sweep, display.Params(d.Params)))
	}
	line("command", cmp.Or(d.Spec.Shell, strings.Join(d.Spec.Command, " "), "cvlab-kit"))
	if d.RerunOf != nil {
		line("repeats", fmt.Sprintf("%d; compare with: cvlab diff %d %d", *d.RerunOf, *d.RerunOf, d.ID))
	}
	if d.Like != 0 {
		line("like", term.ID(d.Like))
	}
	line("options", display.Params(d.Spec.Options))
	for _, f := range d.Spec.ChosenFiles {
		line("file", display.ChosenFile(f))
	}
	for _, in := range d.Spec.Inputs {
		if in.Dataset != "" {
			line("dataset", display.Input(in))
		} else {
			line("python", display.Input(in))
		}
	}
	line("code", d.Spec.Code[:min(12, len(d.Spec.Code))])
	line("secrets", api.SecretsText(d.Secrets))
	line("submitted", d.CreatedAt.Local().Format(time.DateTime))
	if d.StartedAt != nil && d.EndedAt != nil {
		line("took", term.Duration(d.EndedAt.Sub(*d.StartedAt)))
	}
	if d.GPUSeconds > 0 {
		used := display.Hours(d.GPUSeconds) + " GPU hours"
		if d.IdleGPUSeconds != nil {
			used += ", " + display.Hours(*d.IdleGPUSeconds) + " idle"
		}
		line("used", used)
	}
	if n := len(d.Attempts); n > 0 {
		printResources(line, d.Attempts[n-1])
	}
	if d.ExitCode != nil {
		line("exit code", fmt.Sprint(*d.ExitCode))
	}
	if len(d.Attempts) > 0 {
		if code := d.Attempts[len(d.Attempts)-1].KitCode; code != "" {
			line("kit", api.KitWords(code))
		}
	}
	line("directory", d.WorkDir)
	for _, a := range d.Attempts {
		if a.Displaced != "" {
			line("warning", fmt.Sprintf("attempt %d: %s", a.Number, a.Displaced))
		}
	}
	line("files", filesLine(d.Experiment))
	line("notes", d.Notes)
	if err := printResultRow(ios, d.Experiment); err != nil {
		return err
	}
	if len(d.Attempts) > 0 {
		fmt.Fprintln(ios.Stdout)
		t := term.NewTable(ios.Stdout, "ATTEMPT", "NODE", "GPUS", "STARTED", "DURATION", "RESULT")
		for _, a := range d.Attempts {
			t.Row(fmt.Sprint(a.Number), cmp.Or(among(a.Parts), a.Node), gpus(a.GPUs), clock(a.StartedAt), took(a, time.Now()), origin(a)+a.Sentence+placement(a))
			for _, x := range a.Parts {
				t.Row("  rank "+fmt.Sprint(x.Rank), x.Node, gpus(x.GPUs), clock(x.StartedAt),
					took(api.Attempt{StartedAt: x.StartedAt, EndedAt: x.EndedAt}, time.Now()), x.Sentence)
			}
		}
		if err := t.Flush(); err != nil {
			return err
		}
	}
	switch d.Status {
	case fsm.Pending:
		ios.Hint("See why it is pending: cvlab why %d", d.ID)
	case fsm.Running:
		if d.Stalled() {
			ios.Hint("See where it is stuck: cvlab stack %d", d.ID)
		}
		ios.Hint("Follow its output: cvlab logs -f %d", d.ID)
	default:
		if d.StoppedEarly {
			ios.Hint("Run it to completion: cvlab retry %d", d.ID)
		}
		if d.FilesDeleted == nil {
			ios.Hint("View its output: cvlab logs %d", d.ID)
		}
		if d.Status == fsm.Failed {
			ios.Hint("Debug it in a shell: cvlab shell --like %d", d.ID)
		}
	}
	return nil
}

// printExpected prints when an unfinished experiment starts, continues or ends.
func printExpected(line func(key, value string), e api.Experiment, now time.Time) {
	switch {
	case e.Status == fsm.Running && e.ExpectedEnd.Known():
		line("ends", e.ExpectedEnd.Text(now)+", "+e.ExpectedText(now))
	case e.Status == fsm.Running:
		line("ends", e.ExpectedEnd.Text(now))
	case e.Status == fsm.Pending:
		key, text := "starts", e.ExpectedStart.Text(now)
		if e.Paused != nil {
			line("paused", clock(&e.Paused.Since))
			key = "continues"
		}
		if e.Position > 0 {
			text += ", " + api.LineText(e.Position)
		}
		line(key, text)
	}
}

// printResources prints an attempt's own usage, for a gang that of each rank.
func printResources(line func(key, value string), a api.Attempt) {
	parts := a.Parts
	if len(parts) == 0 {
		parts = []api.Part{{Resources: a.Resources}}
	}
	for _, kind := range []struct {
		key  string
		text func(*api.Resources) string
	}{{"cpu", (*api.Resources).CPUText}, {"memory", (*api.Resources).MemoryText}, {"I/O", (*api.Resources).IOText}} {
		for _, p := range parts {
			switch {
			case p.Resources == nil:
			case len(parts) > 1:
				line(kind.key, fmt.Sprintf("rank %d: %s", p.Rank, kind.text(p.Resources)))
			default:
				line(kind.key, kind.text(p.Resources))
			}
		}
	}
}

// among says how many machines run an attempt together; "" for one.
func among(parts []api.Part) string {
	if len(parts) == 0 {
		return ""
	}
	return fmt.Sprintf("%d machines", len(parts))
}

func gpus(uuids []string) string {
	if len(uuids) == 0 {
		return "CPU"
	}
	short := make([]string, len(uuids))
	for i, u := range uuids {
		short[i] = u
		if len(u) > 20 { // both ends: pretended GPUs of one node begin alike
			short[i] = u[:12] + "…" + u[len(u)-4:]
		}
	}
	return strings.Join(short, " ")
}

// origin says from where an attempt went on; of the first there is nothing to say.
func origin(a api.Attempt) string {
	files := a.Origin
	if a.Restored != nil {
		files += ", as of " + clock(&a.Restored.At)
	}
	if files != "" {
		files += "; "
	}
	switch {
	case a.Verdict == api.StartedOver:
		return files + strings.TrimSuffix("started over instead of resuming: "+a.Evidence, ": ") + "; "
	case a.Resumed != nil:
		return fmt.Sprintf("%sresumed from checkpoint %d of attempt %d; ", files, a.Resumed.Seq, a.Resumed.Attempt)
	case files != "":
		return files
	case a.Anew != "":
		return fmt.Sprintf("restarted from the beginning: %s; ", a.Anew)
	case a.Number > 1 && a.StartedAt != nil:
		return "restarted from the beginning; "
	}
	return ""
}

func clock(t *time.Time) string {
	if t == nil {
		return "-"
	}
	return t.Local().Format(time.DateTime)
}

func took(a api.Attempt, now time.Time) string {
	switch {
	case a.StartedAt == nil:
		return "-"
	case a.EndedAt == nil:
		return term.Duration(now.Sub(*a.StartedAt))
	}
	return term.Duration(a.EndedAt.Sub(*a.StartedAt))
}

// placement says whether an attempt shares its GPU, and whether it was backfilled.
func placement(a api.Attempt) (text string) {
	if a.Share > 0 {
		text = "; with " + term.Size(a.Share) + " of a shared GPU"
	}
	if a.Backfill != "" {
		text += "; backfilled (" + a.Backfill + ")"
	}
	return text
}
