package table

import (
	"encoding/csv"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// Renderer returns the function that renders a table in a format, which is named as in
// api.TableQuery or by its file extension.
func Renderer(format string) (func(*api.MeanTable, message.Language) string, error) {
	switch strings.ToLower(format) {
	case api.FormatMarkdown, "md":
		return markdown, nil
	case api.FormatCSV:
		return spreadsheet, nil
	case api.FormatLaTeX, "tex":
		return latex, nil
	}
	return nil, invalidChoice("format", api.FormatMarkdown, api.FormatCSV, api.FormatLaTeX)
}

// sentences translates the Caption or Notes of t.
func sentences(t *api.MeanTable, l message.Language, field string, texts []string) []string {
	out := make([]string, len(texts))
	for i, text := range texts {
		out[i] = t.Codes.In(l, field+"."+strconv.Itoa(i), text)
	}
	return out
}

func caption(t *api.MeanTable, l message.Language) string {
	return strings.Join(sentences(t, l, "caption", t.Caption), " ")
}

// grid returns the header and the rows of t. escape formats text, and value formats a cell.
func grid(t *api.MeanTable, l message.Language, escape func(string) string, value func(api.TableCell) string) [][]string {
	line := func(labels []string, count string) (out []string) {
		for _, label := range labels {
			out = append(out, escape(label))
		}
		return append(out, escape(count))
	}
	lines := [][]string{line(t.By, "n")}
	for _, c := range t.Columns {
		lines[0] = append(lines[0], escape(c.Title))
	}
	for _, row := range t.Rows {
		cells := line(row.Labels, row.Codes.In(l, "count", row.Count))
		for _, cell := range row.Cells {
			cells = append(cells, value(cell))
		}
		lines = append(lines, cells)
	}
	return lines
}

// oneLine replaces line breaks and other control characters with spaces.
func oneLine(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) || unicode.IsSpace(r) || unicode.Is(unicode.Bidi_Control, r) {
			return ' '
		}
		return r
	}, s)
}

func escapeMarkdown(s string) string {
	runes := []rune(oneLine(s))
	inWord := func(i int) bool {
		return i >= 0 && i < len(runes) && (unicode.IsLetter(runes[i]) || unicode.IsDigit(runes[i]))
	}
	var out strings.Builder
	for i, r := range runes {
		// An underscore within a word, as in val_acc, is not emphasis.
		isEmphasis := r == '_' && (!inWord(i-1) || !inWord(i+1))
		startsBlock := i == 0 && strings.ContainsRune("#+-", r)
		if strings.ContainsRune("\\`*[]<>|~&$", r) || isEmphasis || startsBlock {
			out.WriteByte('\\')
		}
		out.WriteRune(r)
	}
	return out.String()
}

func markdown(t *api.MeanTable, l message.Language) string {
	var out strings.Builder
	for i, cells := range grid(t, l, escapeMarkdown, func(c api.TableCell) string {
		if c.Best {
			return "**" + c.Text + "**"
		}
		return c.Text
	}) {
		out.WriteString("| " + strings.Join(cells, " | ") + " |\n")
		if i == 0 {
			out.WriteString(strings.Repeat("|:---", len(t.By)) + strings.Repeat("|---:", 1+len(t.Columns)) + "|\n")
		}
	}
	out.WriteString("\n" + escapeMarkdown(caption(t, l)) + "\n")
	if len(t.Notes) > 0 {
		out.WriteString("\n")
	}
	for _, note := range sentences(t, l, "notes", t.Notes) {
		out.WriteString("- " + escapeMarkdown(note) + "\n")
	}
	return out.String()
}

var plainNumber = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^-?[0-9.]+(e[-+]?[0-9]+)?$`) })

// escapeFormula prefixes text that a spreadsheet would evaluate with an apostrophe.
func escapeFormula(s string) string {
	s = oneLine(s)
	if strings.IndexAny(strings.TrimSpace(s), "=+-@＝＋－＠") == 0 && !plainNumber().MatchString(s) {
		return "'" + s
	}
	return s
}

// spreadsheet returns CSV with unrounded numbers. It has no lines besides the header and the rows,
// so the choice of values and the excluded runs are columns.
func spreadsheet(t *api.MeanTable, l message.Language) string {
	number := func(n api.Number) string {
		if v := float64(n); !math.IsNaN(v) && !math.IsInf(v, 0) {
			return strconv.FormatFloat(v, 'g', 15, 64) // the precision of spreadsheets
		}
		return ""
	}
	header := append(slices.Clone(t.By), "n")
	for _, c := range t.Columns {
		header = append(header, c.Name+"_mean", c.Name+"_std", c.Name+"_n", c.Name+"_best")
	}
	records := [][]string{append(header, "values", "runs", "outcomes")}
	values := caption(t, l)
	for _, row := range t.Rows {
		var record []string
		for i, label := range row.Labels {
			if len(row.Settings) < len(t.By) && label == Missing && !hasKey(row.Settings, t.By[i]) {
				label = ""
			}
			record = append(record, label)
		}
		record = append(record, strconv.Itoa(len(row.Runs)))
		for _, c := range row.Cells {
			record = append(record, number(c.Mean), number(c.Deviation), strconv.Itoa(c.N), strconv.FormatBool(c.Best))
		}
		records = append(records, append(record, values, strings.Trim(fmt.Sprint(row.Runs), "[]"), row.Codes.In(l, "count", row.Count)))
	}
	for _, record := range records {
		for i := range record {
			record[i] = escapeFormula(record[i])
		}
	}
	var out strings.Builder
	out.WriteString("\uFEFF")                 // without it, Excel reads the system's legacy encoding
	_ = csv.NewWriter(&out).WriteAll(records) // writing to a strings.Builder cannot fail
	return out.String()
}

func hasKey(settings api.Params, key string) bool {
	for _, s := range settings {
		if s.Key == key {
			return true
		}
	}
	return false
}
