package media

import (
	"bytes"
	"encoding/csv"
	"math"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// Limits of tables.
const (
	MaxTableBytes = 32 << 20
	maxTableRows  = 1_000_000
	maxColumns    = 200 // displayed
	maxCell       = 500 // bytes displayed
	maxClasses    = 2000
	maxNotes      = 3
	probedRows    = 60 // used to detect the separator and header
)

// table is a file of rows and columns.
type table struct {
	file         string
	header       []string // nil when the first row has only numbers
	rows         []row
	decimalComma bool
	notes        []api.MetricNote
	leftOut      map[int]bool // lines excluded from the charts
}

type row struct {
	line  int
	cells []string
}

// ReadTable returns a range of rows of a CSV or TSV file, and its charts. Data longer than
// MaxTableBytes is treated as a prefix of the file.
func ReadTable(file string, data []byte, offset, limit int) api.Table {
	whole := len(data) <= MaxTableBytes && max(bytes.Count(data, []byte{'\n'}), bytes.Count(data, []byte{'\r'})) <= maxTableRows+1
	if !whole {
		data = data[:bytes.LastIndexByte(data[:min(len(data), MaxTableBytes/32)], '\n')+1]
	}
	t := parseTable(message.Clip(file, 200), data)
	out := api.Table{Columns: shown(t.header), Rows: [][]string{}, Total: len(t.rows), Curves: []api.PRCurve{}}
	for _, r := range t.rows[min(offset, len(t.rows)):min(offset+limit, len(t.rows))] {
		out.Rows = append(out.Rows, shown(r.cells))
	}
	if len(t.rows) > 0 && len(t.rows[0].cells) > maxColumns {
		t.note(0, message.New("media.wide_table", "limit", maxColumns, "columns", len(t.rows[0].cells)))
	}
	if whole {
		t.charts(&out)
	} else {
		t.note(0, message.New("media.long_table", "file", t.file, "limit", MaxTableBytes>>20, "rows", maxTableRows))
	}
	if more := len(t.leftOut) - maxNotes; more > 0 {
		t.note(0, message.New("media.more_rows", "rows", more))
	}
	out.Notes = api.NonNil(t.notes)
	return out
}

func shown(cells []string) []string {
	out := make([]string, min(len(cells), maxColumns))
	for i := range out {
		out[i] = message.Clip(cells[i], maxCell)
	}
	return out
}

func (t *table) note(line int, m message.Message) {
	n := api.MetricNote{Line: line}
	n.Text = n.Codes.Say("text", m)
	t.notes = append(t.notes, n)
}

// leaveOut excludes a row from the charts. Only the first few such rows get a note with the reason.
func (t *table) leaveOut(r row, why message.Message) {
	if !t.leftOut[r.line] && len(t.leftOut) < maxNotes {
		t.note(r.line, why)
	}
	t.leftOut[r.line] = true
}

func parseTable(file string, data []byte) *table {
	text := norm.NFC.Bytes(formats.Text(data))
	sep := separatorOf(text)
	t := &table{file: file, decimalComma: sep != ',', leftOut: map[int]bool{}, rows: split(text, sep, math.MaxInt)}
	// Titles and comments above the table have fewer cells than its rows, although a spreadsheet
	// pads them with empty cells.
	width, _ := usualWidth(t.rows[:min(len(t.rows), probedRows)])
	first := slices.IndexFunc(t.rows, func(r row) bool {
		filled := len(r.cells) - count(r.cells, "")
		isFilled := filled >= min(width, 2) && 2*filled >= width
		return isFilled && !strings.HasPrefix(r.cells[0], "sep=") && (len(r.cells) >= width || !strings.HasPrefix(r.cells[0], "#"))
	})
	t.rows = t.rows[max(first, 0):]
	if len(t.rows) > 0 && slices.ContainsFunc(t.rows[0].cells, func(c string) bool { _, is := t.number(c); return !is }) {
		t.header = t.rows[0].cells
		t.rows = t.rows[1:]
		t.header[0] = strings.TrimPrefix(t.header[0], "# ") // as numpy writes a header
		// A program that appends to its file writes the header again.
		t.rows = slices.DeleteFunc(t.rows, func(r row) bool { return slices.Equal(r.cells, t.header) })
	}
	t.trimColumns()
	return t
}

// trimColumns removes the empty columns added by a spreadsheet or by trailing separators.
func (t *table) trimColumns() {
	filled := func(cells []string) int {
		n := len(cells)
		for n > 0 && cells[n-1] == "" {
			n--
		}
		return n
	}
	width := filled(t.header)
	t.header = t.header[:width]
	for i, r := range t.rows {
		t.rows[i].cells = r.cells[:max(filled(r.cells), min(width, len(r.cells)))]
	}
}

func count(cells []string, text string) (n int) {
	for _, c := range cells {
		if c == text {
			n++
		}
	}
	return n
}

// separatorOf chooses the separator that yields the most rows of equal width. The comma loses a
// tie, since it may be a decimal separator.
func separatorOf(text []byte) rune {
	best := ','
	most := 0
	for _, sep := range "\t;|, " {
		rows := split(text[:min(len(text), 1<<20)], sep, probedRows)
		if sep == ' ' && most > 0 {
			break
		}
		if width, n := usualWidth(rows); width > 1 && n > most {
			best = sep
			most = n
		}
	}
	return best
}

// usualWidth returns the most common number of cells in a row, and how many rows have it.
func usualWidth(rows []row) (width, n int) {
	widths := map[int]int{}
	for _, r := range rows {
		w := len(r.cells)
		widths[w]++
		if widths[w] > n || (widths[w] == n && w > width) {
			width = w
			n = widths[w]
		}
	}
	return width, n
}

// split reads up to limit non-empty rows.
func split(text []byte, sep rune, limit int) (rows []row) {
	r := csv.NewReader(bytes.NewReader(text))
	r.Comma = sep
	r.LazyQuotes = true
	r.FieldsPerRecord = -1
	r.TrimLeadingSpace = sep != '\t'
	for len(rows) < limit {
		cells, err := r.Read()
		if err != nil { // with lazy quotes, only EOF
			break
		}
		for i, c := range cells {
			cells[i] = strings.TrimSpace(c)
		}
		if line, _ := r.FieldPos(0); count(cells, "") < len(cells) {
			rows = append(rows, row{line, cells})
		}
	}
	return rows
}

// number parses a cell as a finite number. 85% is 0.85.
func (t *table) number(cell string) (float64, bool) {
	text, percent := strings.CutSuffix(cell, "%")
	v, ok := formats.Number(text, t.decimalComma)
	if percent {
		v /= 100
	}
	return v, ok && math.Abs(v) < 1e100
}

// numberAt parses a cell that must be a number, and excludes its row if it is not.
func (t *table) numberAt(r row, column int) (float64, bool) {
	v, ok := t.number(r.cells[column])
	if !ok {
		t.leaveOut(r, message.New("media.bad_cell", "file", t.file, "line", r.line, "column", t.columnName(column), "text", message.Clip(r.cells[column], 40)))
	}
	return v, ok
}

func (t *table) columnName(column int) string { return message.Clip(t.header[column], 40) }

// fullRows returns the rows that have a cell for each column.
func (t *table) fullRows() (rows []row) {
	for _, r := range t.rows {
		if len(r.cells) == len(t.header) {
			rows = append(rows, r)
		} else if !strings.HasPrefix(r.cells[0], "#") {
			t.leaveOut(r, message.New("media.bad_row", "file", t.file, "line", r.line, "cells", len(r.cells), "names", len(t.header)))
		}
	}
	return rows
}

// column returns the index of the first of names that occurs in the header, or -1. It ignores case
// and punctuation: y_true, "Y True" and yTrue are equal.
func (t *table) column(names string) int {
	for want := range strings.FieldsSeq(names) {
		if i := slices.IndexFunc(t.header, func(name string) bool { return letters(name) == want }); i >= 0 {
			return i
		}
	}
	return -1
}

// letters returns the letters and digits of a name, in lowercase.
func letters(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, name)
}
