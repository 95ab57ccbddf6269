package curves

import (
	"context"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/metrics"
)

// Charts reads the metrics of attempts, wherever their files lie.
type Charts interface {
	// Metrics gives the series of one attempt. An attempt without files that can be reached gives an error that wraps
	// fs.ErrNotExist.
	Metrics(ctx context.Context, q MetricsRequest) (Curves, error)
	// Progress gives how far these running experiments are; those that say nothing are left out.
	Progress(ctx context.Context, ids []uint64) map[uint64]api.Progress
	// History gives what a node (by ID) measured of itself in the last hours, 1 to 24; 0 is the last ten minutes, each second.
	History(ctx context.Context, node string, hours int) (api.History, error)
	// Reindex makes everything anew that was derived from the files of a node's runs (by ID); that may take minutes. If the node is
	// gone, copies of its files are read.
	Reindex(ctx context.Context, node string) (api.Reindexed, error)
}

// MetricsRequest asks for the series of one attempt.
type MetricsRequest struct {
	Attempt *fsm.Attempt
	// Keys are the series wanted; none means all.
	Keys []string
	// From and To are the first and last step wanted; infinities for no bound.
	From, To float64
	// Points is how many a series may have at most; 0 gives only what a list shows of it.
	Points int
	// System asks for the figures of the run's machine, from SystemFile, instead of what the run wrote.
	System bool
	// Smoothing is the weight of the moving mean, from 0 (none) to metrics.MaxSmoothing.
	Smoothing float64
	// Before asks only for what was written before a later attempt went on; nil for all.
	Before *metrics.Cut
}

// Curves are the series of an attempt, with what people should know of its files.
type Curves struct {
	Series []api.MetricSeries `json:"series"`
	Notes  []api.MetricNote   `json:"notes,omitempty"`
	// First are the first values of each series that are finite, by key.
	First map[string][]float64 `json:"first,omitempty"`
	// Shift is by how many steps a later attempt is moved that counts from the beginning again, by key; only with MetricsRequest.Before.
	Shift map[string]float64 `json:"shift,omitempty"`
}

// SystemFile is where a node notes, in the directory of a run, what the run's GPUs and its machine did meanwhile.
const SystemFile = metrics.SystemFile
