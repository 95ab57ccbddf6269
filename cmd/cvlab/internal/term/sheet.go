package term

import (
	"encoding/csv"
	"fmt"
	"io"
	"strings"
)

// Sheet writes rows as CSV, for spreadsheets and programs.
type Sheet struct{ out *csv.Writer }

// NewSheet returns a Sheet that writes to w.
func NewSheet(w io.Writer) Sheet { return Sheet{csv.NewWriter(w)} }

// Row writes cells as they are. What people have written goes through asText.
func (s Sheet) Row(cells ...string) {
	_ = s.out.Write(cells) // flush tells
}

// Texts writes a row of what people have written.
func (s Sheet) Texts(cells ...string) {
	row := make([]string, len(cells))
	for i, c := range cells {
		row[i] = AsText(c)
	}
	s.Row(row...)
}

// Flush ends the sheet, and says whether all of it was written.
func (s Sheet) Flush() error {
	s.out.Flush()
	if err := s.out.Error(); err != nil {
		return fmt.Errorf("print: %w", err)
	}
	return nil
}

// AsText keeps a spreadsheet from taking somebody's text for a formula, as csv in ui/src/charts/save.ts does.
func AsText(s string) string {
	if s != "" && strings.ContainsRune("=+-@\t\r", rune(s[0])) {
		return "'" + s
	}
	return s
}
