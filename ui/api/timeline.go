package api

import "time"

// Timeline says what runs on each GPU, and what is expected there next if nothing more is submitted.
type Timeline struct {
	Now          time.Time     `json:"now"`
	GPUs         []GPUTimeline `json:"gpus"`
	Reservations []Reservation `json:"reservations"`
}

// GPUTimeline is the line of one GPU.
type GPUTimeline struct {
	Node  string `json:"node"` // ID
	Name  string `json:"name"` // of the node
	GPU   string `json:"gpu"`  // UUID
	Index int    `json:"index"`
	Model string `json:"model"`
	// State and Kept are as in GPU. The state is unavailable while its machine takes no work.
	State string `json:"state"`
	Kept  *Kept  `json:"kept"`
	Spans []Span `json:"spans"`
}

// Span is the time of one experiment on a GPU.
type Span struct {
	Experiment uint64 `json:"experiment"`
	Name       string `json:"name"`
	User       string `json:"user"`
	// Running says that it holds the GPU now; else it is expected to.
	Running bool      `json:"running"`
	From    time.Time `json:"from"`
	// To is null when nobody can tell. Basis is what it rests on: progress, sweep, program, person, project or limit.
	To    *time.Time `json:"to"`
	Basis string     `json:"basis"`
}
