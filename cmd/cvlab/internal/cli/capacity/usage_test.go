package capacity

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
)

// User-supplied text stays text in a spreadsheet, and numbers stay numbers.
func TestUsageCSV(t *testing.T) {
	for name, cell := range map[string]string{
		"=1+1": "'=1+1", "@a": "'@a", "-x": "'-x", "+ana": "'+ana", "a,b": `"a,b"`, "ok": "ok",
	} {
		row := api.UsageRow{User: name, Project: name,
			WaitedSeconds: -0.5}
		var out strings.Builder
		err := usageCSV(&term.IO{Stdout: &out}, api.UsageAnswer{Rows: []api.UsageRow{row}}, false)
		if want := "\n," + cell + "," + cell + ",0,0,0,-0.5,"; err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("got %q, %v; want %q", out.String(), err, want)
		}
	}
}
