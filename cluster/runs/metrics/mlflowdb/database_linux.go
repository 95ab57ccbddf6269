package mlflowdb

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/ncruces/go-sqlite3"

	"github.com/deveronica/cvlab/cluster/runs/metrics/internal/mlflow"
)

// Limits of an SQLite instance.
const (
	maxMemory = 64 << 20
	maxCell   = 1 << 20
)

// Read implements metrics.SQLite.
func Read(ctx context.Context, open mlflow.Opener, path string, read func(mlflow.Tables) error) (busy bool, err error) {
	files, err := openSandbox(ctx, open, path)
	if err != nil {
		return false, err
	}
	defer files.close()
	busy = files.files[mainFile+journalSuffix] != nil
	err = files.query(ctx, func(db *sqlite3.Conn) error { return readTables(db, read) })
	switch {
	case err == nil:
		return busy, nil
	case ctx.Err() != nil:
		return busy, fmt.Errorf("read %s: %w", path, ctx.Err())
	case files.err != nil:
		return busy, fmt.Errorf("read %s: %w", path, files.err)
	case errors.As(err, new(*sqlite3.Error)), errors.As(err, new(sqlite3.ExtendedErrorCode)), errors.Is(err, errMalformed):
		return busy, &mlflow.DamagedError{Err: err}
	}
	return busy, err
}

var errMalformed = errors.New("the database is malformed")

const (
	selectTable = `SELECT 1 FROM sqlite_schema WHERE type = 'table' AND name = 'metrics'`
	selectRows  = `SELECT rowid, run_uuid, key, step, timestamp, value, is_nan FROM metrics WHERE rowid >= ? ORDER BY rowid`
	selectRun   = `SELECT
		coalesce((SELECT value FROM tags WHERE key = 'mlflow.runName' AND run_uuid = ?1), name), start_time,
		EXISTS (SELECT 1 FROM tags WHERE key = 'mlflow.parentRunId' AND run_uuid = ?1)
		FROM runs WHERE run_uuid = ?1`
)

func readTables(db *sqlite3.Conn, read func(mlflow.Tables) error) error {
	var statements [3]*sqlite3.Stmt
	for i, text := range []string{selectTable, selectRows, selectRun} {
		s, _, err := db.Prepare(text)
		if err != nil {
			return err
		}
		defer func() { _ = s.Close() }()
		statements[i] = s
		if text == selectTable && !s.Step() {
			return s.Err() // MLflow has yet to create it
		}
	}
	return read(tables{metrics: statements[1], run: statements[2]})
}

// tables implements mlflow.Tables.
type tables struct{ metrics, run *sqlite3.Stmt }

// Metrics implements mlflow.Tables.
func (t tables) Metrics(from int64) iter.Seq2[mlflow.MetricRow, error] {
	return func(yield func(mlflow.MetricRow, error) bool) {
		s := t.metrics
		if err := s.BindInt64(1, from); err != nil {
			yield(mlflow.MetricRow{}, err)
			return
		}
		for s.Step() {
			row := mlflow.MetricRow{
				ID: s.ColumnInt64(0), Run: s.ColumnText(1), Key: s.ColumnText(2), Step: s.ColumnInt64(3), Timestamp: s.ColumnInt64(4),
				Value: s.ColumnFloat(5), IsNaN: s.ColumnBool(6),
			}
			if !yield(row, nil) {
				return
			}
		}
		if err := s.Err(); err != nil {
			yield(mlflow.MetricRow{}, err)
		}
	}
}

// Run implements mlflow.Tables.
func (t tables) Run(id string) (row mlflow.RunRow, err error) {
	if err := t.run.BindText(1, id); err != nil {
		return row, err
	}
	if t.run.Step() {
		row = mlflow.RunRow{Name: t.run.ColumnText(0), Started: t.run.ColumnInt64(1), Nested: t.run.ColumnBool(2)}
	}
	return row, errors.Join(t.run.Err(), t.run.Reset())
}
