package api

import "time"

// Timeline shows the running experiments on each GPU, and those expected next if nothing more is
// submitted.
type Timeline struct {
	Now          time.Time     `json:"now"`
	GPUs         []GPUTimeline `json:"gpus"`
	Reservations []Reservation `json:"reservations"`
}

// GPUTimeline is the timeline of one GPU.
type GPUTimeline struct {
	Node  string `json:"node"` // ID
	Name  string `json:"name"` // node name
	GPU   string `json:"gpu"`  // UUID
	Index int    `json:"index"`
	Model string `json:"model"`
	// State and Kept are the same as in GPU. State is "unavailable" while the machine accepts no
	// work.
	State string `json:"state"`
	Kept  *Kept  `json:"kept"`
	Spans []Span `json:"spans"`
	// Past holds the attempts that have ended within the period that the request names, oldest
	// first, and at most the latest 50.
	Past []Span `json:"past,omitempty"`
}

// Span is the period during which one experiment uses a GPU.
type Span struct {
	Experiment uint64 `json:"experiment"`
	Name       string `json:"name"`
	User       string `json:"user"`
	// Label is as in Experiment.
	Label string `json:"label,omitempty"`
	// Running reports whether the experiment holds the GPU now. Otherwise the span is a
	// forecast, or part of the past.
	Running bool      `json:"running"`
	From    time.Time `json:"from"`
	// To is null if unknown. Basis is the source of the estimate: progress, sweep, program, person,
	// project or limit.
	To    *time.Time `json:"to"`
	Basis string     `json:"basis"`
	// Overrun reports that a running experiment has outlasted its forecast. To is then null, or
	// the end of its time limit.
	Overrun bool `json:"overrun"`
	// Paused reports that a paused experiment continues in this span. Pauses reports that the span
	// ends with a pause instead of the end of the experiment.
	Paused bool `json:"paused"`
	Pauses bool `json:"pauses"`
}

// Availability shows when a new experiment of the caller could get each number of GPUs on one
// machine, if nothing else is submitted.
type Availability struct {
	Now time.Time `json:"now"`
	// Free is sorted by GPUs. It omits a number whose time is unknown or the same as that of a
	// larger one.
	Free []FreeGPUs `json:"free"`
}

// FreeGPUs is the time from which a number of GPUs is available.
type FreeGPUs struct {
	GPUs int `json:"gpus"`
	// From is null if they are available now.
	From *Estimate `json:"from"`
}
