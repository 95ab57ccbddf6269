package api

import (
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// Ranking specifies the metric by which experiments are compared. Each experiment is ranked by the
// best value that it has reached.
type Ranking struct {
	Metric string `json:"metric"`
	Goal   string `json:"goal"` // min or max
	// Guessed reports whether the ranking was inferred from the metric names instead of chosen by a
	// user.
	Guessed bool `json:"guessed"`
	// Fallback reports that the guess is a training metric, because no usable evaluation was found.
	Fallback bool `json:"fallback"`
	// Skipped is a metric that would have been guessed if its value had ever changed.
	Skipped string `json:"skipped,omitempty"`
}

// SweepsAnswer lists sweeps, newest first.
type SweepsAnswer struct {
	Sweeps []Sweep `json:"sweeps"`
}

// Sweep summarizes the experiments of one submission.
type Sweep struct {
	ID      uint64             `json:"id"` // ID of its first experiment
	Name    string             `json:"name"`
	Project string             `json:"project"`
	User    string             `json:"user"`
	Total   int                `json:"total"`
	Counts  map[fsm.Status]int `json:"counts"`
	// Label is the script, if the sweep has no name of its own.
	Label string `json:"label,omitempty"`
	// Keys lists the swept settings, in config order.
	Keys []string `json:"keys"`
	// Search reports whether the sweep samples its values from ranges. Otherwise it is a grid.
	Search bool `json:"search"`
	// Ranking is the ranking of the sweep's search or project, or a guess if the sweep reports
	// other metrics. It is null if no metric name implies a goal.
	Ranking *Ranking   `json:"ranking"`
	Best    *SweepBest `json:"best"`
	// Paused is the number of paused experiments. Counts includes them as pending.
	Paused int `json:"paused"`
	// Failure is absent unless several experiments have failed with the same error.
	Failure *SweepFailure `json:"failure,omitempty"`
	// ExpectedEnd is when the last experiment ends, or null if unknown. Left is the same in seconds
	// from now; it is also null after an overrun.
	ExpectedEnd *Estimate  `json:"expected_end"`
	Left        *float64   `json:"left_s"`
	CreatedAt   time.Time  `json:"created_at"`
	EndedAt     *time.Time `json:"ended_at"`
}

// SweepFailure is the most frequent error of a sweep. Errors that differ only in numbers count as
// the same.
type SweepFailure struct {
	// Error is that of Experiment, the first of the Count experiments that have it.
	Error      string `json:"error"`
	Experiment uint64 `json:"experiment"`
	Count      int    `json:"count"`
	// Nodes names the machines on which they failed.
	Nodes []string `json:"nodes"`
	// HeldUntil is when the rest of the sweep continues, or null unless it is held for failing.
	HeldUntil *time.Time `json:"held_until"`
	Codes     Codes      `json:"codes,omitzero"`
}

// SweepBest is the best experiment of a sweep so far.
type SweepBest struct {
	ID    uint64  `json:"id"`
	Name  string  `json:"name"`
	Value float64 `json:"value"`
	// Failed reports that the experiment failed after it had reached Value.
	Failed bool `json:"failed"`
}
