package term

import (
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/term"
	eastasian "golang.org/x/text/width"
)

// Table writes rows in columns.
type Table struct {
	To    io.Writer
	Width int // of the terminal, 0 for none
	rows  [][]string
}

// NewTable returns a table with the given header that fits the terminal behind w, if any.
func NewTable(w io.Writer, header ...string) *Table {
	t := &Table{To: w, Width: Width(w)}
	t.Row(header...)
	return t
}

// Row adds a row. Control characters in the cells are replaced.
func (t *Table) Row(cells ...string) {
	row := make([]string, len(cells))
	for i, c := range cells {
		row[i] = Plain(c)
	}
	t.rows = append(t.rows, row)
}

// Flush prints the rows, each column as wide as its widest cell. The last column has the sentences: where a terminal is too narrow
// for one, it goes on below.
func (t *Table) Flush() error {
	var wide []int
	for _, row := range t.rows {
		for i, cell := range row {
			if i == len(wide) {
				wide = append(wide, 0)
			}
			wide[i] = max(wide[i], Columns(cell))
		}
	}
	before := 0
	for _, w := range wide[:len(wide)-1] {
		before += w + 2
	}
	for _, row := range t.rows {
		var line strings.Builder
		for i, cell := range row {
			if i == len(wide)-1 && before < t.Width && before+Columns(cell) > t.Width {
				cell = wrapped(cell, before, t.Width)
			}
			line.WriteString(cell + strings.Repeat(" ", max(0, wide[i]-Columns(cell))+2))
		}
		for l := range strings.SplitSeq(line.String(), "\n") {
			if _, err := fmt.Fprintln(t.To, strings.TrimRight(l, " ")); err != nil {
				return err
			}
		}
	}
	return nil
}

// wrapped folds the last cell of a row into what is left of the terminal's width, or, when that is next to nothing, into lines of its own.
func wrapped(cell string, before, width int) string {
	if least := 30; width-before < least {
		return "\n    " + strings.Join(Fold(cell, width-4), "\n    ")
	}
	return strings.Join(Fold(cell, width-before), "\n"+strings.Repeat(" ", before))
}

// Plain makes somebody's text harmless for a terminal: no control character gets through, nor one that turns the
// direction of what follows.
func Plain(s string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f || r >= 0x80 && r < 0xa0 || turnsText(r) {
			return utf8.RuneError
		}
		return r
	}, s)
}

// turnsText knows the characters that make a line look like another one: line separators and changes of direction.
func turnsText(r rune) bool {
	return r == 0x2028 || r == 0x2029 || r >= 0x202a && r <= 0x202e || r >= 0x2066 && r <= 0x2069
}

// PlainLines is plain for text that may have lines.
func PlainLines(s string) string {
	lines := strings.Split(s, "\n")
	for i, l := range lines {
		lines[i] = Plain(strings.ReplaceAll(strings.TrimSuffix(l, "\r"), "\t", "    "))
	}
	return strings.Join(lines, "\n")
}

// Width gives the columns of a terminal, 0 for what is none.
func Width(w any) int {
	f, ok := w.(*os.File)
	if !ok {
		return 0
	}
	n, _, err := term.GetSize(int(f.Fd()))
	if err != nil {
		return 0
	}
	return n
}

// Fold divides a text at its blanks into lines of at most so many columns; a longer word stays whole.
func Fold(text string, most int) []string {
	lines := []string{""}
	for word := range strings.SplitSeq(text, " ") {
		last := &lines[len(lines)-1]
		switch {
		case *last == "":
			*last = word
		case Columns(*last)+1+Columns(word) > most:
			lines = append(lines, word)
		default:
			*last += " " + word
		}
	}
	return lines
}

// Columns counts the columns of a terminal that a text takes.
func Columns(s string) (n int) {
	for _, r := range s {
		n += RuneColumns(r)
	}
	return n
}

// RuneColumns is two for Hangul and other wide characters, and none for accents.
func RuneColumns(r rune) int {
	switch kind := eastasian.LookupRune(r).Kind(); {
	case unicode.In(r, unicode.Mn, unicode.Me, unicode.Cf):
		return 0
	case kind == eastasian.EastAsianWide || kind == eastasian.EastAsianFullwidth:
		return 2
	}
	return 1
}

// Truncate shortens a line to the columns it may take.
func Truncate(line string, most int) string {
	used := 0
	for i, r := range line {
		if used += RuneColumns(r); used > most {
			return line[:i]
		}
	}
	return line
}
