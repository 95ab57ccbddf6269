//go:build full

package nodetest_test

import (
	"os"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
)

func TestAWaitingRunFollowsItsDataset(t *testing.T) {
	m := nodetest.Start(t, 1).Nodes[0]
	c := curator{t, m.Client()}
	dir := c.fill("cat", 3)
	added, err := c.Add(t.Context(), api.AddRequest{Command: []string{"cat", dir + "/data.bin"}, LocalData: []string{dir}, Hold: true})
	c.must(err)
	ids := []uint64{added.Experiments[0].ID}
	wantWarning := func(scan api.Scan, code string) {
		t.Helper()
		if len(scan.Warnings) != 1 || scan.Codes["warnings.0"].Code() != code {
			t.Fatalf("got the warnings %q, want %s", scan.Warnings, code)
		}
	}
	update := func() api.Scan {
		scan, err := c.UpdateDataset(t.Context(), "pets", api.DatasetUpdate{})
		c.must(err)
		scan, err = c.AwaitScan(t.Context(), scan, nil)
		c.must(err)
		return scan
	}
	wantWarning(c.add("pets", dir), "data.runs_provided")
	c.must(os.WriteFile(dir+"/more.bin", []byte("more"), 0o644))
	wantWarning(update(), "data.runs_keep")
	c.must(os.WriteFile(dir+"/data.bin", []byte("horse"), 0o644))
	wantWarning(update(), "data.runs_stranded")

	_, err = c.Bulk(t.Context(), api.BulkRequest{Action: "retry", IDs: ids, Datasets: &[]string{"pets"}})
	c.must(err)
	m.Propose("root", &fsm.Release{Experiments: ids})
	m.WaitStatus(ids[0], fsm.Completed)
	if out := m.Output(ids[0]); !strings.Contains(out, "horse") {
		t.Errorf("the run printed %q", out)
	}
}
