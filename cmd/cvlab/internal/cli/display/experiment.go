// Package display formats experiments and their values for several command groups.
package display

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// Device formats a device specification for display.
func Device(device string) string {
	if rest, ok := strings.CutPrefix(device, "auto"); ok {
		return "any GPU" + rest
	}
	return device
}

// PrintCounts prints the number of experiments in each status on one line. The pending ones in
// counts include the paused ones.
func PrintCounts(ios *term.IO, counts map[fsm.Status]int, paused int) {
	var words []string
	for _, s := range fsm.Statuses() {
		if n := counts[s]; n > 0 || s == fsm.Running || s == fsm.Pending {
			words = append(words, fmt.Sprintf("%d %s", n, s))
			if s == fsm.Pending {
				words[len(words)-1] = Pending(n, paused)
			}
		}
	}
	fmt.Fprintln(ios.Stdout, term.PaintStates(ios.Stdout, strings.Join(words, ", ")))
}

// Pending formats the number of pending experiments, and how many of them are paused.
func Pending(pending, paused int) string {
	if paused == 0 {
		return fmt.Sprintf("%d pending", pending)
	}
	return fmt.Sprintf("%d pending (%d paused)", pending, paused)
}

// Name returns an experiment's name with its swept parameters.
func Name(e api.Experiment) string {
	if len(e.Params) == 0 {
		return e.Name
	}
	return e.Name + " [" + Params(e.Params) + "]"
}

// Status returns an experiment's status, or the more specific "cancelling", "stalled" or "paused".
func Status(e api.Experiment) string {
	if e.Cancelling {
		return "cancelling"
	}
	if e.Stalled() {
		return "stalled"
	}
	if e.Paused != nil {
		return "paused"
	}
	return string(e.Status)
}

// Since returns how long an experiment has run, or when it finished, was paused or was submitted.
func Since(e api.Experiment, now time.Time) string {
	switch {
	case e.EndedAt != nil:
		return term.Ago(*e.EndedAt, now)
	case e.Paused != nil:
		return term.Ago(e.Paused.Since, now)
	case e.StartedAt != nil && e.Status == fsm.Running:
		return term.Duration(now.Sub(*e.StartedAt))
	}
	return term.Ago(e.CreatedAt, now)
}

// Note returns an experiment's wait reason, progress or final message, with its conditions.
func Note(e api.Experiment) string {
	text := withConditions(e, note(e))
	if e.Status != fsm.Running && e.Status != fsm.Completed {
		return text
	}
	return WithRestart(e, text)
}

// paceConditions are the conditions of which a note has at most one, in order of precedence.
var paceConditions = []api.ConditionType{api.ConditionStalled, api.ConditionPausing, api.ConditionSlow}

// withConditions appends to a text the conditions that it lacks, except for paceConditions and
// those that are too long for a note.
func withConditions(e api.Experiment, text string) string {
	brief := e.Conditions.Without(paceConditions...).Without(api.ConditionOutage, api.ConditionRestart, api.ConditionLoaderWait)
	for _, c := range brief {
		if said := c.Text(time.Now()); !strings.Contains(text, said) {
			text = joinNotes(text, said)
		}
	}
	return text
}

// joinNotes joins the parts that are not empty.
func joinNotes(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), "; ")
}

// WithRestart surrounds a text about an experiment with the state of its restart and the command
// that fetches its earlier checkpoint, unless it has resumed without a doubt.
func WithRestart(e api.Experiment, text string) string {
	r := e.Restart
	if r == nil || !r.Doubtful {
		return text
	}
	parts := []string{strings.ReplaceAll(r.State, "_", " "), text, ""}
	if r.Fetch != "" {
		parts[2] = "earlier checkpoint: " + r.Fetch
	} else if r.State == api.Resumed {
		parts[0] = fmt.Sprintf("resumed with a warning, see cvlab show %d", e.ID)
	}
	return joinNotes(parts...)
}

func note(e api.Experiment) string {
	pace := e.Conditions.Find(paceConditions...).Message
	switch {
	case e.Paused != nil:
		return e.Paused.Reason
	case e.Reason != "":
		return joinNotes(e.Conditions.Requeue().Text(time.Now()), e.Reason)
	case e.Status == fsm.Running && e.Progress != nil && !e.Stalled():
		return joinNotes(Progress(*e.Progress), pace)
	case pace != "":
		return pace
	case e.Status == fsm.Failed && e.ExitCode != nil:
		return strings.TrimRight(fmt.Sprintf("exit code %d: %s", *e.ExitCode, e.Message), ": ")
	}
	return e.Message
}

// Progress formats a run's progress with as much detail as the run reports.
func Progress(p api.Progress) string {
	switch {
	case p.Epochs > 0:
		return fmt.Sprintf("epoch %d of %d", p.Epoch, p.Epochs)
	case p.Epoch > 0:
		return fmt.Sprintf("epoch %d", p.Epoch)
	}
	return fmt.Sprintf("%.0f%% done", 100*p.Fraction)
}

// PrintWarnings prints the server's warnings to standard error.
func PrintWarnings(ios *term.IO, list []api.Problem) {
	for _, w := range list {
		fmt.Fprintf(ios.Stderr, "warning: %s\n", term.Plain(w.String()))
	}
}

// Params formats the swept values of an experiment for one table cell.
func Params(list api.Params) string {
	words := make([]string, 0, len(list))
	for _, p := range list {
		value := string(p.Value)
		var text string
		if json.Unmarshal(p.Value, &text) == nil && !strings.ContainsAny(text, "\n\r\t") {
			value = text
		}
		words = append(words, p.Key+"="+value)
	}
	return strings.Join(words, " ")
}

// Where describes the machines and devices on which an experiment runs or ran.
func Where(e api.Experiment) string {
	at := e.Node
	if len(e.Nodes) > 1 {
		at = strings.Join(e.Nodes, ", ")
	}
	switch {
	case at == "":
		return "-"
	case len(e.GPUs) == 0:
		return at + " (CPU)"
	case len(e.GPUs) == 1:
		return at
	}
	return fmt.Sprintf("%s (%d GPUs)", at, len(e.GPUs))
}

// PrintField prints a key of up to eight characters and its value as a line, unless the value is
// empty.
func PrintField(ios *term.IO, key, value string) {
	if value != "" {
		term.PrintText(ios.Stdout, term.Paint(ios.Stdout, term.Bold, fmt.Sprintf("%-8s ", key)), value)
	}
}
