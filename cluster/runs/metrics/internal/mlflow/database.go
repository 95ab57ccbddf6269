package mlflow

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
)

// SQLite passes the tables of the database at path to read, unless it has no metrics yet. busy
// reports a transaction in progress. The error is a *DamagedError if SQLite rejects the database.
type SQLite func(ctx context.Context, open Opener, path string, read func(Tables) error) (busy bool, err error)

// Tables are the tables of an SQLite store.
type Tables interface {
	// Metrics returns the rows from the one with the given ID on, in order.
	Metrics(from int64) iter.Seq2[MetricRow, error]
	// Run returns the zero RunRow for an unknown run.
	Run(id string) (RunRow, error)
}

// MetricRow is a row of the table of metrics.
type MetricRow struct {
	ID, Step, Timestamp int64
	Run, Key            string
	Value               float64
	IsNaN               bool
}

// RunRow describes a run in an SQLite store.
type RunRow struct {
	Name    string
	Started int64 // ms since 1970
	Nested  bool
}

// cursor is the last row that was read from the metrics table, to which MLflow only appends.
type cursor struct {
	row, timestamp int64
	// gap is the row at which the previous Read stopped because rows before it were missing.
	gap int64
}

// readDatabase reads the rows that were appended to an SQLite store.
func (r *Reader) readDatabase(ctx context.Context, sqlite SQLite, open Opener, store *Store, complete bool) error {
	if sqlite == nil {
		return fmt.Errorf("read %s without SQLite: %w", store.Path, errors.ErrUnsupported)
	}
	busy, err := sqlite(ctx, open, store.Path, func(t Tables) error { return r.readRows(t, complete) })
	r.Busy = r.Busy || busy
	if _, isDamaged := errors.AsType[*DamagedError](err); isDamaged && r.cursor.row == 0 && !store.certain() {
		return nil // the database of another program
	}
	return err
}

// readRows continues after the cursor. It takes no lock, which would stall the training script, so
// it may see a mix of pages from before and after a commit. Since rows are only appended, such a
// mix can hide rows or fail, but the next call continues from the last consecutive row.
func (r *Reader) readRows(tables Tables, complete bool) error {
	expectsCursor := r.cursor.row > 0
	var of *run
	for row, err := range tables.Metrics(r.cursor.row) {
		switch {
		case err != nil:
			return err
		case expectsCursor && (row.ID != r.cursor.row || row.Timestamp != r.cursor.timestamp):
			return ErrRestart
		case expectsCursor:
			expectsCursor = false
			continue
		case row.ID <= r.cursor.row:
			return &DamagedError{Err: errors.New("the database is malformed")}
		}
		if of == nil || of.id != row.Run {
			of, err = r.runOf(row.Run, func(x *run) error { return x.describe(tables) })
			if err != nil {
				return err
			}
		}
		// A gap that is seen twice is real: rows were deleted.
		if row.ID != r.cursor.row+1 && !complete && row.ID != r.cursor.gap && !r.earlier(of, row.Timestamp) {
			r.cursor.gap = row.ID
			r.Busy = true
			return nil
		}
		if err := r.add(of, row.Key, row.Step, row.Timestamp, decode(row.Value, row.IsNaN)); err != nil {
			return err
		}
		r.cursor = cursor{row: row.ID, timestamp: row.Timestamp}
	}
	if expectsCursor {
		return ErrRestart
	}
	return nil
}

func (x *run) describe(tables Tables) error {
	row, err := tables.Run(x.id)
	x.name = row.Name
	x.started = row.Started
	x.nested = row.Nested
	return err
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
