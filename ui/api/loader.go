package api

// LoaderWait describes a running experiment whose GPU is underused while it waits for a PyTorch
// DataLoader. The figures cover about the last two minutes of the rank that waits most, and are
// rounded to 5 percentage points.
type LoaderWait struct {
	// Fraction is the share of the time that it waits, between 0 and 1.
	Fraction float64 `json:"fraction"`
	// GPUUtilization is a percentage.
	GPUUtilization int `json:"gpu_utilization"`
	// Workers is num_workers of the loader for which it waits longest.
	Workers int `json:"workers"`
	// Limit is one of the Loader constants.
	Limit string `json:"limit"`
	// Sentence states the figures, the limit and what to try.
	Sentence string `json:"sentence"`
	Codes    Codes  `json:"codes,omitzero"`
}

// The values of LoaderWait.Limit.
const (
	LoaderWorkers  = "workers"  // the loader has too few workers
	LoaderCores    = "cores"    // its workers have too few cores
	LoaderStorage  = "storage"  // fetching a batch mostly blocks
	LoaderRestarts = "restarts" // its workers are restarted for short epochs
	LoaderUnknown  = "unknown"
)
