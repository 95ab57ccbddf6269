package curves

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/cluster/metrics"
	"github.com/deveronica/cvlab/fsm"
)

// runWith returns a finished run that has one file.
func runWith(t *testing.T, name, content string) *metrics.Run {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	run, err := metrics.Open(metrics.Dir(dir), filepath.Join(t.TempDir(), "cache"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := run.Update(t.Context(), time.Now(), true); err != nil {
		t.Fatal(err)
	}
	return run
}

// mmengine numbers its validation rows by epoch and its training rows by iteration.
func TestRowOfAFileWithTwoCounters(t *testing.T) {
	const scalars = `{"loss":4,"epoch":1,"iter":50,"step":50}
{"mIoU":30,"aAcc":70,"step":1}
{"loss":3,"epoch":2,"iter":75,"step":75}
{"loss":2,"epoch":2,"iter":100,"step":100}
{"mIoU":50,"aAcc":80,"step":2}
{"loss":1,"epoch":3,"iter":150,"step":150}
{"mIoU":40,"aAcc":90,"step":3}
`
	run := runWith(t, "scalars.json", scalars)
	all := run.Series()
	var names []string
	for i := range all {
		names = append(names, all[i].Key)
	}
	row, err := readRow(run, all, fsm.Splits(names), Goal{"mIoU", fsm.Max})
	if err != nil || row == nil {
		t.Fatalf("row %v, error %v", row, err)
	}
	if diff := cmp.Diff(map[string]float64{"mIoU": 50, "aAcc": 80, "loss": 2, "epoch": 2}, row.Values); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
}
