package curves

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/metricname"
)

// runWith returns a finished run that has one file.
func runWith(t *testing.T, name, content string) *metrics.Run {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	run, err := metrics.Open(metrics.Dir(dir), filepath.Join(t.TempDir(), "cache"), nil)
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
	row, err := readRow(run, all, metricname.Splits(names), Goal{"mIoU", fsm.Max})
	if err != nil || row == nil {
		t.Fatalf("row %v, error %v", row, err)
	}
	if diff := cmp.Diff(map[string]float64{"mIoU": 50, "aAcc": 80, "loss": 2, "epoch": 2}, row.Values); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
}

// Printed batches have fractional steps, which must not pass for one value just before each score.
func TestRowHasTheLastBatchOfItsEpoch(t *testing.T) {
	run := runWith(t, "metrics.csv", "step,epoch,train_loss,val_acc\n0.25,0,4,\n0.75,0,3,\n1,0,,50\n1.25,1,2,\n1.75,1,1,\n2,1,,60\n")
	got, err := ReadSeries(run, MetricsRequest{Rows: []Goal{{"val_acc", fsm.Max}}})
	if err != nil || len(got.Rows) != 1 {
		t.Fatalf("rows %v, error %v", got.Rows, err)
	}
	if loss := got.Rows[0].Values["train_loss"]; loss != 1 {
		t.Errorf("the loss is %v, want 1", loss)
	}
}
