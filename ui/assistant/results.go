package assistant

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api/client"
)

type outputInput struct {
	ID      uint64 `json:"id" jsonschema:"experiment ID"`
	Attempt int    `json:"attempt,omitempty" jsonschema:"attempt number; defaults to the latest"`
	Lines   int    `json:"lines,omitempty" jsonschema:"number of lines from the end, at most 500; defaults to 50"`
	Find    string `json:"find,omitempty" jsonschema:"return only lines that contain this text, case-insensitive; searches the last 100,000 lines"`
	File    string `json:"file,omitempty" jsonschema:"a file that a training prints to instead of the output; a call without it lists them"`
}

// searched is the number of output lines that a text search covers.
const searched = 100_000

func (t tools) output(ctx context.Context, in outputInput) (string, error) {
	lines := min(max(in.Lines, 0), 500)
	lines = cmp.Or(lines, 50)
	look := lines
	if in.Find != "" {
		look = searched
	}
	printed, err := t.client.Logs(ctx, in.ID, client.LogOptions{Attempt: in.Attempt, Tail: look, File: in.File})
	if err != nil {
		return "", err
	}
	defer printed.Close()
	text, err := io.ReadAll(printed)
	if err != nil {
		return "", fmt.Errorf("read the output of experiment %d: %w", in.ID, err)
	}
	what := fmt.Sprintf("last lines of output of experiment %d", in.ID)
	var kept []string
	for line := range strings.Lines(clean(string(text))) {
		if in.Find == "" || strings.Contains(strings.ToLower(line), strings.ToLower(in.Find)) {
			kept = append(kept, line)
		}
	}
	if in.Find != "" {
		what = fmt.Sprintf("%d lines match; the last matches", len(kept))
	}
	shown := len(kept)
	size := 0
	for shown > 0 && len(kept)-shown < lines && size+len(kept[shown-1]) <= maxText {
		shown--
		size += len(kept[shown])
	}
	if shown == len(kept) && shown > 0 { // a single line exceeds the size limit
		last := kept[shown-1]
		return quoted("end of the last line", strings.ToValidUTF8(last[len(last)-maxText:], "")), nil
	}
	answer := quoted(what, strings.Join(kept[shown:], ""))
	// The lines are useful without this list.
	if _, files, _ := t.client.LogFiles(ctx, in.ID, in.Attempt); in.File == "" && len(files) > 0 {
		answer += quoted("its trainings print to these files; pass one as file", strings.Join(files, "\n"))
	}
	if printed.Incomplete {
		answer += "The output may be incomplete: the machine that stores it is unreachable.\n"
	}
	return answer, nil
}

type metricsInput struct {
	ID     uint64   `json:"id" jsonschema:"experiment ID"`
	Keys   []string `json:"keys,omitempty" jsonschema:"metric names; defaults to all"`
	Points int      `json:"points,omitempty" jsonschema:"points per curve, at most 100; defaults to 10"`
}

func (t tools) metrics(ctx context.Context, in metricsInput) (string, error) {
	points := min(max(in.Points, 0), 100)
	points = cmp.Or(points, 10)
	m, err := t.client.TrainingMetrics(ctx, in.ID, 0, points, in.Keys...)
	if err != nil {
		return "", err
	}
	var l list
	l.unless(m.Error, "%s")
	for _, s := range m.Series {
		if l.Len() > maxText {
			l.line("More metrics exist; specify the keys that you need.")
			break
		}
		l.line("%s: last %s at step %s, min %s at %s, max %s at %s, %d values", phrase(s.Key), value(s.Last), value(s.LastStep), value(s.Least), value(s.LeastStep), value(s.Most), value(s.MostStep), s.Count)
		var curve []string
		for i := range min(len(s.Steps), len(s.Values)) {
			curve = append(curve, value(s.Steps[i])+":"+value(s.Values[i]))
		}
		l.line("  step:value %s", strings.Join(curve, " "))
	}
	for _, n := range m.Notes {
		l.line("note: %s", clean(n.Text))
	}
	if l.Len() == 0 {
		return "The experiment has reported no metrics.\n", nil
	}
	return l.String(), nil
}

type compareInput struct {
	IDs []uint64 `json:"ids" jsonschema:"IDs of 2 to 20 experiments"`
}

func (t tools) compare(ctx context.Context, in compareInput) (string, error) {
	if len(in.IDs) < 2 || len(in.IDs) > 20 {
		return "", errors.New("specify 2 to 20 experiments; to find the best of many, call find_experiments with sort")
	}
	d, err := t.client.Differences(ctx, in.IDs)
	if err != nil {
		return "", err
	}
	var l list
	if len(d.Keys) == 0 {
		l.line("The configs are identical.")
	}
	for _, r := range d.Runs {
		e, err := t.client.Get(ctx, r.Experiment)
		if err != nil {
			return "", err
		}
		l.line("%s", summary(e.Experiment))
		for _, p := range r.Values {
			if !slices.ContainsFunc(e.Params, func(swept fsm.Param) bool { return swept.Key == p.Key }) {
				l.line("  %s = %s", clean(p.Key), clean(string(p.Value)))
			}
		}
	}
	return l.String(), nil
}

type filesInput struct {
	ID     uint64 `json:"id" jsonschema:"experiment ID"`
	Cursor string `json:"cursor,omitempty" jsonschema:"cursor returned by the previous page"`
}

func (t tools) files(ctx context.Context, in filesInput) (string, error) {
	page, err := t.client.Files(ctx, client.FilesQuery{ID: in.ID, Cursor: in.Cursor, Limit: 200})
	if err != nil {
		return "", err
	}
	var l list
	l.unless(page.Note, "%s")
	for _, f := range page.Files {
		l.line("%s %d bytes, %s, %s", phrase(f.Path), f.Size, f.Kind, when(f.ModifiedAt))
	}
	l.unless(page.MissingNote, "%s")
	for _, f := range page.Missing {
		l.line("%s %d bytes, missing", phrase(f.Path), f.Size)
	}
	if page.Next != "" {
		l.line("More results: pass cursor %q for the next page.", page.Next)
	}
	return l.String(), nil
}

type fileInput struct {
	ID   uint64 `json:"id" jsonschema:"experiment ID"`
	Path string `json:"path" jsonschema:"file path as returned by list_files"`
	From int64  `json:"from,omitempty" jsonschema:"byte offset to start at; defaults to 0"`
}

func (t tools) file(ctx context.Context, in fileInput) (string, error) {
	content, size, err := t.client.OpenFile(ctx, client.FilesQuery{ID: in.ID}, in.Path, max(in.From, 0))
	if err != nil {
		return "", err
	}
	defer content.Close()
	part, err := io.ReadAll(io.LimitReader(content, maxText))
	if err != nil {
		return "", fmt.Errorf("read %s: %w", in.Path, err)
	}
	end := max(in.From, 0) + int64(len(part))
	// Cut in the middle of a character.
	for cut := 0; end < size && cut < utf8.UTFMax && !utf8.Valid(part); cut++ {
		part = part[:len(part)-1]
		end--
	}
	if !utf8.Valid(part) || strings.ContainsRune(string(part), 0) {
		return "", fmt.Errorf("%s is not UTF-8 text (%d bytes). The user can download it with: cvlab get %d %s", phrase(in.Path), size, in.ID, phrase(in.Path))
	}
	answer := quoted(fmt.Sprintf("bytes %d to %d of %d of %s", max(in.From, 0), end, size, phrase(in.Path)), string(part))
	if end < size {
		answer += fmt.Sprintf("The file continues: read the rest with from=%d.\n", end)
	}
	return answer, nil
}
