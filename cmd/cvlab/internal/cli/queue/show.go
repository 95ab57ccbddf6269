package queue

import (
	"cmp"
	"context"
	"fmt"
	"slices"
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
	ask := func(ctx context.Context, c *client.Client, id uint64) (d shown, err error) {
		d.Detail, err = c.Get(ctx, id)
		if err == nil && len(d.Attempts) > 0 && !env.JSON {
			d.devices, _ = c.Devices(ctx) // without them, GPUs are shown by UUID
		}
		return d, err
	}
	return cli.ExperimentCommand(env, "show", "Show a run and its attempts", ask, printDetail)
}

// shown is an experiment with the machines, which map its GPUs to their indexes.
type shown struct {
	api.Detail
	devices []api.Device
}

func printDetail(ios *term.IO, _ uint64, d shown) error {
	out := ios.Stdout
	line := func(key, value string) {
		prefix := term.Paint(out, term.Bold, fmt.Sprintf("%-10s ", key))
		switch {
		case value == "":
		case key == "status":
			fmt.Fprintln(out, prefix+term.PaintStates(out, value))
		case slices.Contains([]string{"command", "script", "stdin", "directory", "added", "restart", "resuming", "outside", "left behind", "put back"}, key): // unfolded, so that they can be copied
			fmt.Fprintln(out, prefix+strings.ReplaceAll(term.PlainLines(strings.TrimRight(value, "\n")), "\n", "\n"+strings.Repeat(" ", 11)))
		default:
			term.PrintText(out, prefix, value)
		}
	}
	if display.Unreachable(d.Experiment) {
		d.ExpectedEnd = nil
	}
	line("run", fmt.Sprintf("%d  %s", d.ID, cmp.Or(d.Label, d.Name)))
	line("status", display.Condition(d.Experiment))
	restart := cmp.Or(d.Restart, &api.Restart{}).Sentence
	conditions := d.Conditions
	// These have lines of their own.
	d.Restart = nil
	d.Conditions = conditions.Without(api.ConditionOutage, api.ConditionNotPutBack)
	line("why", display.Note(d.Experiment))
	line("outage", conditions.Find(api.ConditionOutage).Text(time.Now()))
	left := conditions.Find(api.ConditionNotPutBack)
	line("put back", strings.TrimSpace(left.Message+"\n"+left.Remedy))
	line("restart", restart)
	line("resuming", cmp.Or(d.IfInterrupted, &api.IfInterrupted{}).Sentence)
	line("protected", protectionText(d.Protection, time.Now()))
	printExpected(line, d.Experiment, time.Now())
	line("result", display.Result(d.Result))
	display.PrintSource(ios, d.Experiment)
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
	printCommand(line, &d.Detail)
	if x := d.Continues; x != nil && x.StartedOver {
		line("continues", fmt.Sprintf("nothing: it was to continue run %d, but started over", x.Experiment))
	} else if x != nil {
		line("continues", fmt.Sprintf("run %d, after its attempt %d; compare with: cvlab diff %[1]d %[3]d", x.Experiment, x.Attempt, d.ID))
	} else if d.RerunOf != nil {
		line("repeats", fmt.Sprintf("%d; compare with: cvlab diff %d %d", *d.RerunOf, *d.RerunOf, d.ID))
	}
	if d.Like != 0 {
		line("like", term.ID(d.Like))
	}
	printOptions(line, d.Spec.Options)
	for _, f := range d.Spec.ChosenFiles {
		line("file", display.ChosenFile(f))
	}
	display.InputList(line, d.Spec.InputList)
	for _, earlier := range d.DataHistory {
		line("data", earlier)
	}
	for _, in := range d.Spec.Inputs {
		if in.Dataset == "" {
			line("python", display.Input(in))
		}
	}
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
		if a.Added != "" {
			line("added", fmt.Sprintf("attempt %d: %s", a.Number, a.Added))
		}
		if len(a.Outside) > 0 {
			line("outside", fmt.Sprintf("attempt %d wrote to %s, which is not among its files, except for checkpoints", a.Number, strings.Join(a.Outside, ", ")))
		}
		if len(a.OutsideGuessed) > 0 {
			line("outside", fmt.Sprintf("attempt %d may have written to %s, which is not among its files, except for checkpoints", a.Number, strings.Join(a.OutsideGuessed, ", ")))
		}
		if a.Displaced != "" {
			line("warning", fmt.Sprintf("attempt %d: %s", a.Number, a.Displaced))
		}
	}
	line("files", strings.Trim(filesLine(d.Experiment)+"; "+d.FilesLost, "; "))
	line("notes", d.Notes)
	if len(d.Trainings) > 0 {
		fmt.Fprintln(out)
	}
	if err := display.PrintTrainings(out, d.Trainings); err != nil {
		return err
	}
	if err := printResultRow(ios, d.Experiment); err != nil {
		return err
	}
	if err := printAttempts(ios, d); err != nil {
		return err
	}
	for _, c := range conditions.Without(api.ConditionNotPutBack) {
		if c.Remedy != "" {
			ios.Hint("%s", c.Remedy)
		}
	}
	switch d.Status {
	case fsm.Pending:
		ios.Hint("See why it is pending: cvlab why %d", d.ID)
	case fsm.Running:
		ios.Hint("Follow its output: cvlab logs -f %d", d.ID)
	default:
		if d.StoppedEarly {
			ios.Hint("Run it to completion: cvlab retry %d", d.ID)
		}
		if d.FilesDeleted == nil {
			ios.Hint("View its output: cvlab logs %d", d.ID)
		}
		if d.Status == fsm.Failed {
			ios.Hint("Debug it in a shell: cvlab shell --like %d\nRun it with your fix: cvlab rerun %[1]d --current", d.ID)
		}
	}
	return nil
}

// protectionText says which save would survive the loss of the run's machine.
func protectionText(p *api.Protection, now time.Time) string {
	if p == nil {
		return ""
	}
	if p.SavedAt == nil {
		return "no save is on another machine yet"
	}
	age := term.Duration(max(0, now.Sub(*p.SavedAt)))
	switch {
	case !p.NewestAt.After(*p.SavedAt):
		return "the save from " + age + " ago"
	case p.CopyWithin == 0:
		return "the save from " + age + " ago; a newer one is being copied"
	}
	bound := api.DurationText(time.Duration(p.CopyWithin * float64(time.Second)))
	return "the save from " + age + " ago; a newer one is copied within " + bound
}

// printAttempts prints the attempts and the ranks of each. It shows every error only once.
func printAttempts(ios *term.IO, d shown) error {
	if len(d.Attempts) == 0 {
		return nil
	}
	fmt.Fprintln(ios.Stdout)
	printed := display.Note(d.Experiment)
	now := time.Now()
	withoutRepetition := func(sentence string) string {
		if outcome, found := strings.CutSuffix(sentence, "; "+d.Reason); found {
			return outcome
		}
		outcome, cause, found := strings.Cut(sentence, ": ")
		if found && strings.Contains(printed, cause) {
			return outcome
		}
		printed += "\n" + sentence
		return sentence
	}
	t := term.NewTable(ios.Stdout, "ATTEMPT", "MACHINE", "GPUS", "STARTED", "DURATION", "RESULT").Optional("STARTED")
	for _, a := range d.Attempts {
		from := ""
		if a.Resumed != nil {
			from = checkpointText(*a.Resumed, d.Checkpoints, now)
		}
		t.Row(fmt.Sprint(a.Number), cmp.Or(machineCount(a.Parts), a.Node), d.gpus(a.GPUs), clock(a.StartedAt), took(a, now), originText(a, from)+withoutRepetition(a.Sentence)+placementText(a))
		for _, x := range a.Parts {
			t.Row("  rank "+fmt.Sprint(x.Rank), x.Node, d.gpus(x.GPUs), clock(x.StartedAt),
				took(api.Attempt{StartedAt: x.StartedAt, EndedAt: x.EndedAt}, now), withoutRepetition(x.Sentence))
		}
	}
	return t.Flush()
}

// checkpointText identifies a checkpoint by its path and time, because its sequence number is
// easily mistaken for an epoch.
func checkpointText(ref api.CheckpointRef, known []api.Checkpoint, now time.Time) string {
	for _, k := range known {
		if k.Token == ref.Token && k.Seq == ref.Seq {
			return fmt.Sprintf("%s of attempt %d, saved %s", k.Path, k.Attempt, api.ClockText(k.At, now))
		}
	}
	return fmt.Sprintf("a checkpoint of attempt %d", ref.Attempt)
}

// gpus lists GPUs by their indexes, or by their UUIDs if any index is unknown.
func (d shown) gpus(uuids []string) string {
	var indexes []string
	for _, machine := range d.devices {
		for _, g := range machine.GPUs {
			if slices.Contains(uuids, g.UUID) {
				indexes = append(indexes, fmt.Sprint(g.Index))
			}
		}
	}
	if len(uuids) == 0 || len(indexes) != len(uuids) {
		return gpus(uuids)
	}
	return strings.Join(indexes, ",")
}

// printExpected prints when an unfinished experiment starts, continues or ends.
func printExpected(line func(key, value string), e api.Experiment, now time.Time) {
	switch {
	case e.Status == fsm.Running && e.ExpectedEnd.Known():
		line("ends", e.ExpectedEnd.Text(now)+", "+e.ExpectedText(now))
	case e.Status == fsm.Running:
		line("ends", e.ExpectedEnd.Text(now))
	case e.Status == fsm.Pending:
		key := "starts"
		text := e.ExpectedStart.Text(now)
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

// machineCount returns the number of machines of a multi-machine attempt, and "" for any other.
func machineCount(parts []api.Part) string {
	if len(parts) == 0 {
		return ""
	}
	return fmt.Sprintf("%d machines", len(parts))
}

// gpus lists GPUs by their shortened UUIDs.
func gpus(uuids []string) string {
	if len(uuids) == 0 {
		return "CPU"
	}
	short := make([]string, len(uuids))
	for i, u := range uuids {
		short[i] = u
		if len(u) > 20 { // simulated GPUs differ only at the end
			short[i] = u[:12] + "…" + u[len(u)-4:]
		}
	}
	return strings.Join(short, " ")
}

// originText describes what an attempt continued from. It returns "" for a first attempt.
func originText(a api.Attempt, checkpoint string) string {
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
	case a.Takeover != nil && (a.Resumed == nil || !a.Takeover.Loaded):
		return files + takeoverText(a.Takeover) + "; "
	case a.Resumed != nil && a.Verdict == api.Resumed:
		return files + "resumed from " + checkpoint + "; "
	case a.Resumed != nil:
		return files + "restarted with " + checkpoint + "; "
	case files != "":
		return files
	case a.Verdict == api.Resumed:
		return "resumed from its output outside the run directory; "
	case a.SavesOutside && a.Number > 1:
		return "restarted; "
	case a.Anew != "":
		return fmt.Sprintf("restarted from the beginning: %s; ", a.Anew)
	case a.Number > 1 && a.StartedAt != nil:
		return "restarted from the beginning; "
	}
	return ""
}

func takeoverText(t *api.Takeover) string {
	text := "started over"
	switch {
	case t.Loaded && t.At != nil:
		text = "continued from the save of " + clock(t.At)
	case t.Loaded:
		text = "continued from a save"
	case t.At != nil:
		text += " without loading the save of " + clock(t.At)
	}
	if t.Inferred {
		text += " (inferred)"
	}
	return text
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

// placementText describes an attempt that shares its GPU or was backfilled.
func placementText(a api.Attempt) (text string) {
	if a.Share > 0 {
		text = "; with " + term.Size(a.Share) + " of a shared GPU"
	}
	if a.Backfill != "" {
		text += "; backfilled (" + a.Backfill + ")"
	}
	return text
}
