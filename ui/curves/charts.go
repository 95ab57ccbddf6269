package curves

import (
	"context"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// Charts reads the metrics of attempts, regardless of where their files are stored.
type Charts interface {
	// Metrics returns the series of one attempt. If the attempt has no reachable files, the error
	// wraps fs.ErrNotExist.
	Metrics(ctx context.Context, q MetricsRequest) (Curves, error)
	// Progress returns the progress of the given running experiments, omitting those that report
	// none.
	Progress(ctx context.Context, ids []uint64) map[uint64]api.Progress
	// History returns the system metrics of a node, specified by ID, for the last 1 to 24 hours. If
	// hours is 0, it returns the last ten minutes at one-second resolution.
	History(ctx context.Context, node string, hours int) (api.History, error)
	// Reindex rebuilds all data derived from the run files of a node, specified by ID. It may take
	// minutes. If the node is gone, copies of its files are read.
	Reindex(ctx context.Context, node string) (api.Reindexed, error)
}

// MetricsRequest requests the series of one attempt, or of its history.
type MetricsRequest struct {
	Attempt *fsm.Attempt
	// Keys selects the series. Empty means all.
	Keys []string
	// From and To are the first and last step to return. An infinity means no bound.
	From, To float64
	// Points is the maximum number of points per series. If it is 0, only the summaries are
	// returned.
	Points int
	// System selects the machine's metrics from SystemFile instead of those that the run wrote.
	System bool
	// Smoothing is the weight of the moving average, from 0 (none) to metrics.MaxSmoothing.
	Smoothing float64
	// History selects the attempt's values together with those of the attempts that it continues.
	History bool
	// Offset selects Points values from that index on, without downsampling, instead of a range of
	// steps.
	Offset *int64
	// Rows selects the result rows for these goals instead of the series.
	Rows []Goal
	// Peaks adds to the rows when the program had the weights that they measure.
	Peaks bool
	// Training selects one of a run's several trainings, from 1. With 0, a history has the series
	// of all, with keys such as #2/val_acc.
	Training int
}

// Curves holds the series of an attempt, with notes for users about its files.
type Curves struct {
	Series []api.MetricSeries `json:"series"`
	Notes  []api.MetricNote   `json:"notes,omitempty"`
	// Attempts holds the numbers of the attempts in a history, newest first. Incomplete is set if
	// some of their files could not be read, and Pending if those are worth waiting for.
	Attempts   []int `json:"attempts,omitempty"`
	Incomplete bool  `json:"incomplete,omitempty"`
	Pending    bool  `json:"pending,omitempty"`
	// Rows holds the requested rows, for the goals that have a value.
	Rows []*ResultRow `json:"rows,omitempty"`
	// Scope is set if Peaks were requested of one of several trainings.
	Scope runs.Scope `json:"scope,omitempty"`
}

// AddNote appends a note.
func (c *Curves) AddNote(m message.Message) {
	var note api.MetricNote
	note.Text = note.Codes.Say("text", m)
	c.Notes = append(c.Notes, note)
}

// SystemFile is the file in the run directory in which a node records the metrics of the run's GPUs
// and machine.
const SystemFile = metrics.SystemFile
