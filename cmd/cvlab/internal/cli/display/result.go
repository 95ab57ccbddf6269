package display

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
)

// BestRun names the best of several runs: "7", or "7, failed".
func BestRun(id uint64, failed bool) string {
	if failed {
		return fmt.Sprintf("%d, failed", id)
	}
	return strconv.FormatUint(id, 10)
}

// Result summarizes a run's result: "best val_acc 0.81 at epoch 7, step 2100". r may be nil.
func Result(r *api.Result) string {
	switch {
	case r == nil:
		return ""
	case r.Diverged:
		return "diverged, so it is not ranked"
	}
	text := "best " + r.Ranking.Metric + " " + Number(r.Value)
	if at := r.Where(); at != "" {
		text += " at " + at
	}
	if r.MeanOf > 0 {
		text += ", mean of " + term.Count(r.MeanOf, "training")
	}
	if r.Failed {
		text += ", before it failed"
	}
	return text + Fallback(&r.Ranking)
}

// PrintTrainings prints the table of a run's trainings, if it has any, and their problems.
func PrintTrainings(w io.Writer, list []api.Training) error {
	if len(list) == 0 {
		return nil
	}
	t := term.NewTable(w, "TRAINING", "PARAMS", "STATE", "RESULT", "LOG")
	t.Optional("LOG")
	for _, x := range list {
		state := strings.ReplaceAll(x.State, "_", " ")
		t.Row(fmt.Sprint("#", x.Number), x.Label, state, cmp.Or(Result(x.Result), "-"), cmp.Or(x.Log, "-"))
	}
	err := t.Flush()
	for _, x := range list {
		if x.Problem != "" {
			term.PrintText(w, fmt.Sprintf("#%d: ", x.Number), x.Problem)
		}
	}
	return err
}

// Fallback returns the mark for a value of a ranking, which may be nil, or "" if it needs none.
func Fallback(r *api.Ranking) string {
	if r != nil && r.Fallback {
		return " (fallback to a training metric)"
	}
	return ""
}

// PrintCaveats prints the reasons to doubt a guessed ranking, which may be nil.
func PrintCaveats(ios *term.IO, r *api.Ranking) {
	for _, m := range r.Caveats() {
		term.PrintText(ios.Stdout, "", m.String())
	}
}

// PrintSource prints where an experiment's result was read and, if its goal was guessed, how to
// correct it.
func PrintSource(ios *term.IO, e api.Experiment) {
	r := e.Result
	w := ios.Stdout
	if r == nil {
		return
	}
	field := func(key, value string) {
		term.PrintText(w, term.Paint(w, term.Bold, fmt.Sprintf("%-10s ", key)), value)
	}
	if s := r.Source; s != nil {
		field("read from", sourceText(s, e.Attempt))
		if s.Text != "" {
			field("", s.Text)
		}
	}
	if !r.Ranking.Guessed {
		return
	}
	goal := []string{r.Ranking.Metric + " is a guess."}
	for _, m := range r.Ranking.Caveats() {
		goal = append(goal, m.String())
	}
	field("goal", strings.Join(goal, " "))
	set := "cvlab project set " + term.ShellLine([]string{e.Project})
	field("", "Choose another: "+set+" --metric NAME")
	if r.Source != nil && r.Source.File == api.OutputFile {
		field("", "Read another line: "+set+" --read 'TEXT {NAME}'")
	}
}

func sourceText(s *api.ResultSource, newest int) string {
	text := s.File
	switch {
	case s.Line > 0:
		text = fmt.Sprintf("line %d of the output", s.Line)
	case s.File == api.OutputFile:
		text = "the output"
	}
	if s.Attempt != newest {
		text += fmt.Sprintf(" of attempt %d", s.Attempt)
	}
	return text
}

// ResultValues lists the metrics of a result row other than the goal. r may be nil.
func ResultValues(r *api.Result) string {
	if r == nil {
		return ""
	}
	var list []string
	for _, name := range slices.Sorted(maps.Keys(r.Values)) {
		if name != r.Ranking.Metric {
			list = append(list, name+" "+RowValue(r, name))
		}
	}
	return strings.Join(list, ", ")
}

// RowValue formats one value of a result row, and marks a test result of the whole run as final.
func RowValue(r *api.Result, name string) string {
	v, known := r.Values[name]
	switch {
	case !known:
		return "-"
	case slices.Contains(r.Final, name):
		return Number(v) + " (final)"
	}
	return Number(v)
}
