package term

import (
	"io"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
)

// Table prints rows in aligned columns.
//
// In a pipe or file it prints every cell in full, one row per line. On a terminal the header is
// bold, the columns STATUS and STATE are colored, and the table fits the width: optional columns
// are dropped, long text is truncated or wrapped, and columns that still do not fit continue in a
// second table below. Numbers are never broken.
type Table struct {
	To io.Writer
	// Width is the maximum width in columns, or 0 for no limit.
	Width int
	// Keys is the number of leading columns that identify a row, and that a continuation repeats.
	Keys int
	// OneLine limits each row to one line and the table to one part, for live views.
	OneLine bool

	header              []string
	rows                [][]cell // including the header
	optional, truncated []string
	kept                string // see Keep
	keptWidth           int
}

type cell struct {
	text  string
	style Style
}

// NewTable returns a table that fits the terminal behind w, if any. The header may be empty.
func NewTable(w io.Writer, header ...string) *Table {
	t := &Table{To: w, Width: Width(w), Keys: 1, header: header}
	if len(header) > 0 {
		t.Row(header...)
		t.Paint(Bold)
	}
	return t
}

// Optional names the columns that a narrow terminal omits, the least important one first. A
// terminal also omits them if they are empty.
func (t *Table) Optional(columns ...string) *Table {
	t.optional = append(t.optional, columns...)
	return t
}

// Truncated names the columns whose long text ends in an ellipsis instead of wrapping.
func (t *Table) Truncated(columns ...string) *Table {
	t.truncated = append(t.truncated, columns...)
	return t
}

// Keep protects text of the given width in an optional column. The text wraps beside more important
// optional columns, and displaces them rather than being cut or omitted.
func (t *Table) Keep(column string, width int) {
	t.kept = column
	t.keptWidth = width
}

// Row adds a row. Control characters in the cells are replaced.
func (t *Table) Row(cells ...string) {
	row := make([]cell, len(cells))
	for i, c := range cells {
		row[i].text = Plain(c)
	}
	t.rows = append(t.rows, row)
}

// Paint sets the style of the named cells of the last row, or of all its cells if none is named.
func (t *Table) Paint(style Style, columns ...string) {
	row := t.rows[len(t.rows)-1]
	for i := range row {
		if len(columns) == 0 || slices.Contains(columns, t.name(i)) {
			row[i].style = style
		}
	}
}

func (t *Table) name(column int) string {
	if column < len(t.header) {
		return t.header[column]
	}
	return ""
}

// Flush prints the table.
func (t *Table) Flush() error {
	if len(t.rows) == 0 {
		return nil
	}
	_, err := io.WriteString(t.To, strings.Join(t.Lines(), "\n")+"\n")
	return err
}

// Lines returns the lines that Flush prints.
func (t *Table) Lines() (lines []string) {
	for i, columns := range t.layout() {
		if i > 0 {
			lines = append(lines, "")
		}
		lines = append(lines, t.render(columns)...)
	}
	return lines
}

func (t *Table) render(columns []column) []string {
	out := table.NewWriter()
	out.SetStyle(table.Style{Box: table.BoxStyle{PaddingRight: strings.Repeat(" ", gap)}})
	color := HasColor(t.To)
	for _, row := range t.rows {
		cells := make(table.Row, len(columns))
		for i, c := range columns {
			cells[i] = ""
			if c.index < len(row) {
				cells[i] = c.format(row[c.index], color)
			}
		}
		out.AppendRow(cells)
	}
	lines := strings.Split(out.Render(), "\n")
	for i, line := range lines {
		lines[i] = strings.TrimRight(line, " ")
	}
	return lines
}

// format returns a cell's lines in the width of the column.
func (c column) format(x cell, color bool) string {
	var lines []string
	if c.truncated {
		lines = []string{Ellipsize(x.text, c.width)}
	} else {
		lines = Wrap(x.text, c.width)
	}
	for i, line := range lines {
		switch {
		case !color:
		case x.style != Unstyled:
			lines[i] = x.style.apply(line)
		case c.name == "STATUS" || c.name == "STATE":
			lines[i] = paintStates(line)
		}
	}
	return strings.Join(lines, "\n")
}
