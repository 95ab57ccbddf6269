package report

import (
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/docs"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/table"
)

// Limits of a report's blocks.
const (
	maxBlocks  = 100
	maxListed  = 10_000 // IDs in the runs option
	maxMetrics = 12
	maxColumns = 30
	// MaxPictureRuns and MaxPictures limit the experiments in a pictures block and the images per
	// experiment.
	MaxPictureRuns = 24
	MaxPictures    = 24
)

// kind describes the options and limits of a block type.
type kind struct {
	// options lists the options in addition to those common to all blocks.
	options []string
	// top is the default number of experiments shown, and most is the maximum.
	top, most int
}

func kindOf(name string) (kind, bool) {
	switch name {
	case api.BlockChart:
		return kind{options: []string{"metrics", "x", "log", "smoothing"}, top: 8, most: 32}, true
	case api.BlockTable:
		return kind{options: []string{"columns", "at", "by", "include", "digits", "percent"}, top: 20, most: 500}, true
	case api.BlockPictures:
		return kind{options: []string{"files", "count"}, top: 4, most: MaxPictureRuns}, true
	}
	return kind{}, false
}

// block is a parsed block. Its syntax is not YAML, in which searches (tag:a) and patterns (*.png)
// would need quotes.
type block struct {
	api.ReportBlock
	query present.Query  // set by page.selected
	lines map[string]int // line number of each option

	ids             []uint64
	sweep           uint64
	project, search string
	rank, goal      string
	top             int
	metrics         []string
	columns         []string
	// options holds the remaining options of a table. It shows means if By is set.
	options api.TableOptions
}

func (b *block) fail(line int, key string, m message.Message) {
	b.Problems = append(b.Problems, problemAt(line, key, m))
}

func problemAt(line int, key string, m message.Message) api.Problem {
	p := api.NewProblem(key, m)
	p.Line = line
	p.Column = 1
	return p
}

// parseBlock parses the "option: value" lines of a block.
func parseBlock(source docs.Block) *block {
	k, _ := kindOf(source.Language)
	b := &block{lines: map[string]int{}, ReportBlock: api.ReportBlock{Kind: source.Language, Line: source.Line, Problems: []api.Problem{}, Runs: []api.ReportRun{}, Notes: []string{}}}
	known := append([]string{"title", "runs", "sweep", "project", "search", "rank", "goal", "top"}, k.options...)
	number := source.Line
	for line := range strings.Lines(source.Text) {
		number++
		line = strings.TrimSpace(norm.NFC.String(line))
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		key, value, found := strings.Cut(line, ":")
		key = strings.ToLower(strings.TrimSpace(key))
		value = strings.TrimSpace(value)
		switch near := spec.Nearest(key, known); {
		case len(b.Problems) >= 10:
			return b // probably an unclosed block
		case !found:
			b.fail(number, "", message.New("report.line_invalid", "text", message.Clip(line, 40)))
		case !slices.Contains(known, key) && near != "":
			b.fail(number, key, message.New("report.option_meant", "option", message.Clip(key, 40), "meant", near))
		case !slices.Contains(known, key):
			b.fail(number, key, message.New("report.option_unknown", "option", message.Clip(key, 40), "kind", b.Kind, "options", known))
		case b.lines[key] > 0:
			b.fail(number, key, message.New("report.option_repeated", "option", key))
		case value != "":
			b.lines[key] = number
			if why := b.set(key, value, k); !why.IsZero() {
				b.fail(number, key, why)
			}
		}
	}
	if len(b.Problems) == 0 && b.lines["runs"]+b.lines["sweep"]+b.lines["project"]+b.lines["search"] == 0 {
		b.fail(b.Line, "", message.New("report.selects_nothing"))
	}
	for _, key := range []string{"include", "digits", "percent"} {
		if b.lines[key] > 0 && b.lines["by"] == 0 {
			b.fail(b.lines[key], key, message.New("table.by_needed", "option", key))
		}
	}
	if b.top == 0 && b.options.By != nil {
		b.top = k.most
	}
	if b.top == 0 {
		b.top = min(max(k.top, len(b.ids)), k.most)
	}
	return b
}

// set sets an option, or returns the reason that its value is invalid.
func (b *block) set(key, value string, k kind) (why message.Message) {
	switch key {
	case "title":
		b.Title = unquoted(value)
	case "runs":
		b.ids, why = parseNumbers(value)
	case "sweep":
		var err error
		if b.sweep, err = strconv.ParseUint(strings.TrimPrefix(value, "#"), 10, 64); err != nil || b.sweep == 0 {
			why = message.New("report.sweep_invalid")
		}
	case "project":
		b.project = unquoted(value)
	case "search":
		b.search = value
	case "rank":
		b.rank = unquoted(value)
	case "goal":
		b.goal, why = oneOf(key, value, string(fsm.Min), string(fsm.Max))
	case "top":
		b.top, why = wholeNumber(key, value, k.most)
	case "metrics":
		b.metrics, why = parseList(key, value, maxMetrics)
	case "x":
		b.X, why = oneOf(key, value, "step", "epoch", "time")
	case "log":
		value, why = oneOf(key, value, "x", "y", "xy", "none")
		b.LogX, b.LogY = strings.Contains(value, "x"), strings.Contains(value, "y")
	case "smoothing":
		weight, err := strconv.ParseFloat(strings.Replace(value, ",", ".", 1), 64)
		if err == nil && weight >= 0 && weight <= metrics.MaxSmoothing {
			b.Smoothing = weight
			break
		}
		why = message.New("report.smoothing_invalid", "most", metrics.MaxSmoothing)
	case "columns":
		b.columns, why = parseList(key, value, maxColumns)
	case "at":
		b.options.At, why = oneOf(key, value, api.AtBest, api.AtLast, api.AtEach)
	case "by":
		b.options.By, why = parseList(key, value, maxColumns)
	case "include":
		b.options.Include, why = parseList(key, value, maxColumns)
	case "digits":
		b.options.Digits = new(0)
		if value != "0" {
			*b.options.Digits, why = wholeNumber(key, value, table.MaxDigits)
		}
	case "percent":
		value, why = oneOf(key, value, "true", "false", "yes", "no")
		b.options.Percent = value == "true" || value == "yes"
	case "files":
		b.Files = unquoted(value)
		why = CheckPattern(b.Files)
	case "count":
		b.Count, why = wholeNumber(key, value, MaxPictures)
	}
	return why
}

// CheckPattern returns the reason that a file name pattern is invalid, or the zero Message.
func CheckPattern(pattern string) message.Message {
	if _, err := path.Match(pattern, ""); err != nil || len(pattern) > 500 {
		return message.New("report.pattern_invalid", "pattern", message.Clip(pattern, 40))
	}
	return message.Message{}
}

func oneOf(key, value string, choices ...string) (string, message.Message) {
	value = strings.ToLower(value)
	if slices.Contains(choices, value) {
		return value, message.Message{}
	}
	return "", message.New("report.choice_invalid", "option", key, "choices", choices)
}

func wholeNumber(key, value string, most int) (int, message.Message) {
	n, err := strconv.Atoi(value)
	if err != nil || n < 1 || n > most {
		return 0, message.New("report.number_invalid", "option", key, "most", most)
	}
	return n, message.Message{}
}

// unquoted strips YAML-style quotes.
func unquoted(s string) string {
	if len(s) >= 2 && (s[0] == '"' || s[0] == '\'') && s[len(s)-1] == s[0] {
		return s[1 : len(s)-1]
	}
	return s
}

func unbracketed(s string) string {
	if strings.HasPrefix(s, "[") && strings.HasSuffix(s, "]") {
		return s[1 : len(s)-1]
	}
	return s
}

// parseList parses comma-separated names. A name that contains a comma must be in double quotes.
func parseList(key, value string, most int) ([]string, message.Message) {
	value = unbracketed(value) + ","
	var names []string
	from := 0
	quoted := false
	for i, r := range value {
		if r == '"' {
			quoted = !quoted
		}
		if r != ',' || quoted {
			continue
		}
		if name := unquoted(strings.TrimSpace(value[from:i])); name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
		from = i + 1
		if len(names) > most {
			return nil, message.New("report.list_too_long", "option", key, "most", most)
		}
	}
	if quoted {
		return nil, message.New("report.quote_open", "option", key)
	}
	return names, message.Message{}
}

// parseNumbers parses experiment IDs and ranges, such as "12, #14 20-25".
func parseNumbers(value string) ([]uint64, message.Message) {
	all := map[uint64]bool{}
	listed := uint64(0)
	value = strings.NewReplacer(" - ", "-", "–", "-", "~", "-", "..", "-", "#", "").Replace(unbracketed(value))
	for word := range strings.FieldsFuncSeq(value, func(r rune) bool { return strings.ContainsRune(",; \t", r) }) {
		from, to, isRange := strings.Cut(word, "-")
		first, err := strconv.ParseUint(from, 10, 63)
		last := first
		if err == nil && isRange {
			last, err = strconv.ParseUint(to, 10, 63)
		}
		if err != nil || last < first {
			return nil, message.New("report.runs_invalid", "text", message.Clip(word, 40))
		}
		listed += last - first + 1
		if listed > maxListed {
			return nil, message.New("report.list_too_long", "option", "runs", "most", maxListed)
		}
		for id := first; id <= last; id++ {
			all[id] = true
		}
	}
	if len(all) == 0 {
		return nil, message.New("report.runs_invalid", "text", message.Clip(value, 40))
	}
	return slices.Sorted(maps.Keys(all)), message.Message{}
}
