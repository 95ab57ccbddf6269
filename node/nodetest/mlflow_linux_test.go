//go:build full

package nodetest_test

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/ncruces/go-sqlite3"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/nodetest"
)

// Only package node supplies SQLite to the readers of metrics.
func TestNodeReadsMLflowDatabase(t *testing.T) {
	file := filepath.Join(t.TempDir(), "mlflow.db")
	db, err := sqlite3.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	// The timestamp is later than the start of any attempt.
	err = db.Exec(`CREATE TABLE runs (run_uuid, name, start_time); CREATE TABLE tags (key, value, run_uuid);
		CREATE TABLE metrics (key, value, timestamp, run_uuid, step, is_nan);
		INSERT INTO metrics VALUES ('val_acc', 0.75, 1e14, 'r', 1, 0)`)
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	n := nodetest.Start(t, 1).Nodes[0]
	id := n.Run("cp " + file + " .")
	n.WaitStatus(id, fsm.Completed)
	got, err := n.Client().Metrics(t.Context(), id, 0, 100, "val_acc")
	if err != nil || len(got.Series) != 1 || got.Series[0].Last != 0.75 {
		t.Errorf("%+v, %v", got, err)
	}
}
