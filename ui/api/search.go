package api

import "github.com/deveronica/cvlab/fsm"

// SearchAnswer has the search that an experiment is a trial of.
type SearchAnswer struct {
	// Search is null for an experiment of a grid, and for one that was submitted alone.
	Search *Search `json:"search"`
}

// Search is the plan of a sweep that searches, and how far it is.
type Search struct {
	// Sweep is the number of its first trial; 0 in a preview.
	Sweep  uint64 `json:"sweep"`
	Method string `json:"method"` // tpe or random
	Trials int    `json:"trials"`
	// RandomTrials is how many of the first trials get random values.
	RandomTrials int `json:"random_trials"`
	// Seed is null in the preview of a search that names none.
	Seed *uint64 `json:"seed"`
	// MaxParallel is how many trials run at once at most; 0 for no limit.
	MaxParallel int           `json:"max_parallel"`
	Ranges      []SearchRange `json:"ranges"`
	// Metric and Goal are empty until they are known. Guessed says that no user named the metric.
	Metric  string   `json:"metric"`
	Goal    fsm.Goal `json:"goal"`
	Guessed bool     `json:"guessed"`
	// Fallback is as in Ranking. Such a search stops only the trials that diverge.
	Fallback bool `json:"fallback"`
	// Stop is halving, median or none. Factor is that of halving, else 0.
	Stop   string `json:"stop"`
	Factor int    `json:"factor"`
	// Checks are the points at which trials are compared, up to the first that none has reached; empty while the first one is not known.
	Checks []SearchCheck `json:"checks"`
	// Counts are the trials by status. Those that were stopped early are not among them.
	Counts       map[fsm.Status]int `json:"counts"`
	StoppedEarly int                `json:"stopped_early"`
	// Diverged counts the trials whose loss or metric stayed NaN or infinite. They are also counted above.
	Diverged int `json:"diverged"`
	// Best is null until a trial has a value of the metric.
	Best *BestTrial `json:"best"`
	// Warning says why the search learns nothing and stops nothing; empty when all is well.
	Warning string `json:"warning"`
	Codes   Codes  `json:"codes,omitzero"`
}

// SearchRange is what a search may give to one key of the config.
type SearchRange struct {
	Key string `json:"key"`
	// Choices are the values as text; empty for numbers from Min to Max.
	Choices []string `json:"choices"`
	Min     float64  `json:"min"`
	Max     float64  `json:"max"`
	Step    float64  `json:"step"` // 0 for any number
	Log     bool     `json:"log"`
	Integer bool     `json:"integer"`
}

// SearchCheck is a point at which trials are compared.
type SearchCheck struct {
	// Values is how many values of the metric a trial has written there.
	Values  float64 `json:"values"`
	Reached int     `json:"reached"`
	Stopped int     `json:"stopped"`
}

// BestTrial is the trial with the best value so far.
type BestTrial struct {
	ID     uint64 `json:"id"`
	Name   string `json:"name"`
	Value  Number `json:"value"`
	Params Params `json:"params"`
	// Failed reports that the experiment failed after it had reached Value.
	Failed bool `json:"failed"`
}
