package term

import (
	"bytes"
	"testing"

	"github.com/deveronica/cvlab/ui/api"
)

// User-supplied text stays text in a spreadsheet, and numbers stay numbers.
func TestSheet(t *testing.T) {
	var b bytes.Buffer
	s := NewSheet(&b)
	s.Texts("=1+1", "@a", "-x", "a,b", "ok")
	s.Row("-0.5", api.SpreadsheetText("+ana"))
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	if want := "'=1+1,'@a,'-x,\"a,b\",ok\n-0.5,'+ana\n"; b.String() != want {
		t.Errorf("got %q, want %q", b.String(), want)
	}
}
