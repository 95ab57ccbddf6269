package api

import (
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// Ranking says by which metric experiments are compared. Each counts with the best value that it has reached.
type Ranking struct {
	Metric string `json:"metric"`
	Goal   string `json:"goal"` // min or max
	// Guessed says that nobody chose it: it follows from the names of the metrics.
	Guessed bool `json:"guessed"`
}

// SweepsAnswer lists sweeps, the newest first.
type SweepsAnswer struct {
	Sweeps []Sweep `json:"sweeps"`
}

// Sweep sums up the experiments of one submission.
type Sweep struct {
	ID      uint64             `json:"id"` // of its first experiment
	Name    string             `json:"name"`
	Project string             `json:"project"`
	User    string             `json:"user"`
	Total   int                `json:"total"`
	Counts  map[fsm.Status]int `json:"counts"`
	// Keys are the swept settings, in the order of the config.
	Keys []string `json:"keys"`
	// Search says that it draws its values from ranges; else it is a grid.
	Search bool `json:"search"`
	// Ranking is that of its search or of the project, or a guess where the sweep reports other metrics; null when no name tells a goal.
	Ranking *Ranking   `json:"ranking"`
	Best    *SweepBest `json:"best"`
	// Left is about how many seconds it still needs if it keeps as many slots as it has now; null when none of it runs, or nobody can tell.
	Left      *float64   `json:"left_s"`
	CreatedAt time.Time  `json:"created_at"`
	EndedAt   *time.Time `json:"ended_at"`
}

// SweepBest is the best experiment of a sweep so far.
type SweepBest struct {
	ID    uint64  `json:"id"`
	Name  string  `json:"name"`
	Value float64 `json:"value"`
}
