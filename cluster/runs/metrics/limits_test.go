package metrics

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
)

// Data beyond a limit is dropped, and the user is notified.
func TestWhatIsLeftOutIsSaid(t *testing.T) {
	names, row := []string{"step"}, []string{"1"}
	for i := range formats.MaxKeys + 1 {
		names, row = append(names, fmt.Sprint("loss", i)), append(row, "0.5")
	}
	wide := strings.Join(names, ",") + "\n" + strings.Join(row, ",") + "\n"
	many := map[string]string{}
	for i := range formats.MaxFiles + 2 {
		many[fmt.Sprintf("metrics%d.csv", i)] = fmt.Sprintf("step,loss%d\n1,%d\n", i, i)
	}
	for name, tt := range map[string]struct {
		files  map[string]string
		series int
		code   string
	}{
		"series": {map[string]string{"a.csv": wide}, formats.MaxKeys, "metrics.too_many_series"},
		"lines":  {map[string]string{"a.jsonl": `{"step": 1, "loss": 1}` + "\n" + `{"step": 2, "loss": 2, "text": "` + strings.Repeat("x", formats.MaxLine) + "\"}\n"}, 1, "metrics.long_lines"},
		"one value": {
			map[string]string{"history.json": "{\n\"loss\": [\n" + strings.Repeat("0.12345678901234567890123456789012345678901234567890,\n", 32<<20/50) + "0\n]}\n"}, 0, "metrics.long_document",
		},
		"files":      {many, formats.MaxFiles, "metrics.too_many_files"},
		"all's well": {map[string]string{"a.csv": "step,loss\n1,2\n"}, 1, ""},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for file, text := range tt.files {
				if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			r, err := Open(Dir(dir), t.TempDir(), nil)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := r.Update(t.Context(), time.Now(), true); err != nil {
				t.Fatal(err)
			}
			var codes []string
			for _, n := range r.Notes() {
				codes = append(codes, n.Text.Code())
			}
			if len(r.Series()) != tt.series || !slices.Equal(codes, strings.Fields(tt.code)) {
				t.Errorf("%d series, notes %v; want %d, %s", len(r.Series()), codes, tt.series, tt.code)
			}
		})
	}
}
