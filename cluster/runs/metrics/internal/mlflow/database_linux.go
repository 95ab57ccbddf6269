package mlflow

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/ncruces/go-sqlite3"
)

// cursor is the last row that was read from the metrics table, to which MLflow only appends.
type cursor struct {
	row, timestamp int64
	// gap is the row at which the previous Read stopped because rows before it were missing.
	gap int64
}

// Limits of an SQLite instance.
const (
	maxMemory = 64 << 20
	maxCell   = 1 << 20
)

// readDatabase reads the rows that were appended to an SQLite store.
func (r *Reader) readDatabase(ctx context.Context, open Opener, store *Store, complete bool) error {
	files, err := openSandbox(ctx, open, store.Path)
	if err != nil {
		return err
	}
	defer files.close()
	r.Busy = files.files[mainFile+journalSuffix] != nil
	err = files.query(ctx, func(db *sqlite3.Conn) error { return r.readRows(db, complete) })
	var failure *sqlite3.Error
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("read %s: %w", store.Path, ctx.Err())
	case files.err != nil:
		return fmt.Errorf("read %s: %w", store.Path, files.err)
	case !errors.As(err, &failure) && !errors.As(err, new(sqlite3.ExtendedErrorCode)) && !errors.Is(err, errMalformed):
		return err
	case r.cursor.row == 0 && !store.certain():
		return nil // the database of another program
	}
	return &DamagedError{Err: err}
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

// readRows continues after the cursor. It takes no lock, which would stall the training script, so
// it may see a mix of pages from before and after a commit. Since rows are only appended, such a
// mix can hide rows or fail, but the next call continues from the last consecutive row.
func (r *Reader) readRows(db *sqlite3.Conn, complete bool) error {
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
	rows, about := statements[1], statements[2]
	if err := rows.BindInt64(1, r.cursor.row); err != nil {
		return err
	}
	if r.cursor.row > 0 && (!rows.Step() || rows.ColumnInt64(0) != r.cursor.row || rows.ColumnInt64(4) != r.cursor.timestamp) {
		if err := rows.Err(); err != nil {
			return err
		}
		return ErrRestart
	}
	var of *run
	for rows.Step() {
		row, timestamp := rows.ColumnInt64(0), rows.ColumnInt64(4)
		if row <= r.cursor.row {
			return errMalformed
		}
		if of == nil || of.id != string(rows.ColumnRawText(1)) {
			var err error
			if of, err = r.runOf(rows.ColumnText(1), func(x *run) error { return describeRow(about, x) }); err != nil {
				return err
			}
		}
		// A gap that is seen twice is real: rows were deleted.
		if row != r.cursor.row+1 && !complete && row != r.cursor.gap && !r.earlier(of, timestamp) {
			r.cursor.gap = row
			r.Busy = true
			return nil
		}
		if err := r.add(of, rows.ColumnText(2), rows.ColumnInt64(3), timestamp, decode(rows.ColumnFloat(5), rows.ColumnBool(6))); err != nil {
			return err
		}
		r.cursor = cursor{row: row, timestamp: timestamp}
	}
	return rows.Err()
}

// decode restores the values that MLflow cannot store in SQL.
func decode(value float64, isNaN bool) float64 {
	switch {
	case isNaN:
		return math.NaN()
	case math.Abs(value) == math.MaxFloat64:
		return math.Copysign(math.Inf(1), value)
	}
	return value
}

func describeRow(about *sqlite3.Stmt, x *run) error {
	if err := about.BindText(1, x.id); err != nil {
		return err
	}
	if about.Step() {
		x.name = about.ColumnText(0)
		x.started = about.ColumnInt64(1)
		x.nested = about.ColumnBool(2)
	}
	return errors.Join(about.Err(), about.Reset())
}
