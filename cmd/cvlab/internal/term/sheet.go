package term

import (
	"encoding/csv"
	"fmt"
	"io"

	"github.com/deveronica/cvlab/ui/api"
)

// Sheet writes rows as CSV, for spreadsheets and programs.
type Sheet struct{ out *csv.Writer }

// NewSheet returns a Sheet that writes to w.
func NewSheet(w io.Writer) Sheet { return Sheet{csv.NewWriter(w)} }

// Row writes cells verbatim. User-supplied text must go through api.SpreadsheetText.
func (s Sheet) Row(cells ...string) {
	_ = s.out.Write(cells) // flush reports the error
}

// Texts writes a row of user-supplied text.
func (s Sheet) Texts(cells ...string) {
	row := make([]string, len(cells))
	for i, c := range cells {
		row[i] = api.SpreadsheetText(c)
	}
	s.Row(row...)
}

// Flush finishes the sheet and returns any write error.
func (s Sheet) Flush() error {
	s.out.Flush()
	if err := s.out.Error(); err != nil {
		return fmt.Errorf("print: %w", err)
	}
	return nil
}
