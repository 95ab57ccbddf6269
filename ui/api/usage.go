package api

import "github.com/deveronica/cvlab/fsm"

// UsageSum is the total usage of a set of attempts. GPU times count each GPU, and running attempts
// count up to now.
type UsageSum struct {
	// Runs counts the experiments that started for the first time.
	Runs int `json:"runs"`
	// Starts counts the starts of all attempts. WaitedSeconds is their total time in the queue.
	Starts        int    `json:"starts"`
	WaitedSeconds Number `json:"waited_seconds"`
	GPUSeconds    Number `json:"gpu_seconds"`
	// OutsideGPUSeconds is the part of GPUSeconds that processes outside the queue used.
	OutsideGPUSeconds Number `json:"outside_gpu_seconds"`
	// MeasuredGPUSeconds is the part of GPUSeconds for which drivers reported the load.
	// IdleGPUSeconds is the part in which the GPUs were idle, or null if nothing was measured.
	MeasuredGPUSeconds Number  `json:"measured_gpu_seconds"`
	IdleGPUSeconds     *Number `json:"idle_gpu_seconds"`
	// Ended counts the attempts that have ended, by class.
	Ended map[fsm.Class]int `json:"ended"`
	// DiskBytes is the current size of the files of the attempts that started in this period,
	// and of the code, environment snapshots and dataset copies added in it. Each counts once.
	DiskBytes uint64 `json:"disk_bytes"`
}

// UsageRow is one month's or day's usage by a user, a project, or a user in a project. A field that
// was aggregated over is empty.
type UsageRow struct {
	Month string `json:"month"` // in UTC, such as 2026-12
	// Day is set only if daily rows were requested, such as 2026-12-24.
	Day     string `json:"day,omitempty"`
	User    string `json:"user"`
	Project string `json:"project"`
	UsageSum
}

// UsageAnswer is the response to a usage query.
type UsageAnswer struct {
	// From and Until are the first and last day, in UTC. From is empty if there is no lower bound.
	From  string     `json:"from"`
	Until string     `json:"until"`
	Rows  []UsageRow `json:"rows"` // newest first, then by highest GPU usage
	Total UsageSum   `json:"total"`
}
