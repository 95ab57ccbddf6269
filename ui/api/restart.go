package api

import "time"

// Restarted is the state of a Restart without a verdict.
const Restarted = "restarted"

// Restart describes how an experiment's newest attempt relates to the work of earlier ones.
type Restart struct {
	// State is resumed after proof, started_over, or else restarted.
	State string `json:"state"`
	// Sentence explains State, with any doubts and what to do about them.
	Sentence string `json:"sentence"`
	// Doubtful is set unless it has resumed without a doubt.
	Doubtful bool `json:"doubtful"`
	// Fetch is the command that downloads the earlier attempt's files. It is empty if it has
	// resumed, or if there are none.
	Fetch string `json:"fetch,omitempty"`
	Codes Codes  `json:"codes,omitzero"`
}

// Continues names the run whose training an experiment was submitted to continue.
type Continues struct {
	Experiment uint64 `json:"experiment"`
	// Attempt is the last attempt of that run. The numbers of the experiment's own follow it.
	Attempt int `json:"attempt"`
	// StartedOver is set if the experiment has trained from the beginning instead.
	StartedOver bool `json:"started_over"`
}

// IfInterrupted describes what an interruption of a running experiment would do.
type IfInterrupted struct {
	Sentence string `json:"sentence"`
	// Command is the line in Sentence that may make it continue. It is omitted if none is needed.
	Command string `json:"command,omitempty"`
	Codes   Codes  `json:"codes,omitzero"`
}

// Protection says which save of a running experiment would survive the loss of its machine.
type Protection struct {
	// SavedAt is when the newest save that another machine has was written. It is null for none.
	SavedAt *time.Time `json:"saved_at"`
	// NewestAt is when the newest save was written.
	NewestAt time.Time `json:"newest_at"`
	// CopyWithin is the experiment's copy_within in seconds; 0 means that every save is copied.
	CopyWithin float64 `json:"copy_within_s"`
}

// RetryOptions are the options of a submission that a retry can change. Empty ones stay as they
// are.
type RetryOptions struct {
	OnResume  string             `json:"on_resume,omitempty"`
	Device    string             `json:"device,omitempty"`
	GPUs      *int               `json:"gpus,omitempty"`
	GPUMemory string             `json:"gpu_memory,omitempty"`
	CPUs      *int               `json:"cpus,omitempty"`
	Memory    string             `json:"memory,omitempty"`
	Nodes     int                `json:"nodes,omitempty"`
	Where     *map[string]string `json:"where,omitempty"`
	// Datasets selects versions as NAME or NAME@VERSION, or replaces unregistered data as NAME=DIR.
	// It also applies to pending and held experiments.
	Datasets *[]string `json:"datasets,omitempty"`
}
