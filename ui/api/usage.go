package api

import "github.com/deveronica/cvlab/fsm"

// UsageSum is what attempts have used. Times of GPUs count each GPU, and what runs counts until now.
type UsageSum struct {
	// Runs are experiments that have started for the first time.
	Runs int `json:"runs"`
	// Starts counts the starts of all attempts, and WaitedSeconds how long they had waited in the queue.
	Starts        int    `json:"starts"`
	WaitedSeconds Number `json:"waited_seconds"`
	GPUSeconds    Number `json:"gpu_seconds"`
	// MeasuredGPUSeconds is the part of GPUSeconds of which drivers have told the load, IdleGPUSeconds that in which the GPUs did nothing;
	// null while nothing was measured.
	MeasuredGPUSeconds Number  `json:"measured_gpu_seconds"`
	IdleGPUSeconds     *Number `json:"idle_gpu_seconds"`
	// Ended counts the attempts that have ended, by their class.
	Ended map[fsm.Class]int `json:"ended"`
	// DiskBytes is how much the files of the attempts that started in this time take now, without copies on other machines.
	DiskBytes uint64 `json:"disk_bytes"`
}

// UsageRow is the usage of one month: of a person, of a project, or of a person in a project. What is summed up over is empty.
type UsageRow struct {
	Month   string `json:"month"` // in UTC, such as 2026-12
	User    string `json:"user"`
	Project string `json:"project"`
	UsageSum
}

// UsageAnswer is what people have used.
type UsageAnswer struct {
	// From and Until are the first and the last day, in UTC; From is empty for all there is.
	From  string     `json:"from"`
	Until string     `json:"until"`
	Rows  []UsageRow `json:"rows"` // newest month first, in it the greatest usage of GPUs
	Total UsageSum   `json:"total"`
}
