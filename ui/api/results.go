package api

import (
	"encoding/json"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// ResultTable has experiments with what tells them apart and what they have reached: all that a table of results needs, in one answer.
type ResultTable struct {
	Ranking *Ranking `json:"ranking"`
	// Total is how many were found. Runs has the best of them first, and then those without a value, the newest first.
	Total int         `json:"total"`
	Runs  []ResultRow `json:"runs"`
	// Keys are the settings that differ, in the order of the configs. Same are those that all share.
	Keys []SettingKey `json:"keys"`
	Same Params       `json:"same"`
	// Missing are the numbers that were asked for and do not exist, or are in a private project.
	Missing []uint64 `json:"missing"`
	// Analysis is of all that were found; null unless it was asked for and there is a ranking.
	Analysis *Analysis `json:"analysis"`
	// Curves lists the series of the first 100 runs, with points for the ranking's metric; empty unless points were asked for.
	Curves []Metrics `json:"curves"`
	// Index is the log index of the state that it was made from.
	Index uint64 `json:"index"`
}

// SettingKey is a key of a config, dotted ("optimizer.lr"), or an option of a command without its dashes.
type SettingKey struct {
	Key string `json:"key"`
	// Role is seed for what only repeats an experiment, label for names and output directories, and setting for all else.
	Role string `json:"role"`
}

// ResultRow is one experiment in a ResultTable. Fields with the name of one in Experiment mean the same.
type ResultRow struct {
	ID      uint64     `json:"id"`
	Name    string     `json:"name"`
	Project string     `json:"project"`
	User    string     `json:"user"`
	Status  fsm.Status `json:"status"`
	// Outcome is how it counts in an analysis: completed, diverged, stopped (early), open or left_out.
	Outcome string   `json:"outcome"`
	Sweep   *uint64  `json:"sweep"`
	Attempt int      `json:"attempt"`
	Node    string   `json:"node"`
	Tags    []string `json:"tags"`
	// Settings are its values under ResultTable.Keys.
	Settings Params           `json:"settings"`
	Metrics  map[string]Value `json:"metrics"`
	// Value is the best that it has reached by the ranking; null for none.
	Value     Number     `json:"value"`
	CreatedAt time.Time  `json:"created_at"`
	StartedAt *time.Time `json:"started_at"`
	EndedAt   *time.Time `json:"ended_at"`
}

// Analysis says what a set of experiments has found.
type Analysis struct {
	Outcomes Outcomes `json:"outcomes"`
	// Seeds are the keys over which Groups are averaged.
	Seeds []string `json:"seeds"`
	// Groups are the 20 best combinations of settings, the best first.
	Groups []SeedGroup `json:"groups"`
	// Tied says that the difference between the first two groups is within the noise of their seeds (Welch's test, 95 %).
	Tied bool `json:"tied"`
	// Effects has the settings that differ, the most important first.
	Effects []Effect `json:"effects"`
	// Unexplained is the share of the variance that is due to seeds and to combinations of settings; null when there are too few results.
	Unexplained *float64   `json:"unexplained"`
	Next        *NextSweep `json:"next"`
}

// Outcomes counts experiments by how they count in an analysis.
type Outcomes struct {
	// Completed have ended well with a value. Only these are in means.
	Completed int `json:"completed"`
	// Diverged rank below all others. Stopped were stopped early, and rank by the value that they had reached.
	Diverged int `json:"diverged"`
	Stopped  int `json:"stopped"`
	// Open wait or run. LeftOut have failed, were cancelled, or have no value. Neither counts.
	Open    int `json:"open"`
	LeftOut int `json:"left_out"`
}

// Spread sums up the completed experiments of a group. Mean is null without any, Deviation (the sample standard deviation) with fewer than two.
type Spread struct {
	Outcomes  Outcomes `json:"outcomes"`
	Mean      Number   `json:"mean"`
	Deviation Number   `json:"deviation"`
}

// SeedGroup is the experiments that differ only in their seeds.
type SeedGroup struct {
	Settings Params `json:"settings"`
	Spread
	// Best is its best completed experiment; 0 for none.
	Best uint64 `json:"best"`
}

// Effect says how much the result depends on one setting.
type Effect struct {
	Key string `json:"key"`
	// With are the settings that always changed together with it, so that their effects cannot be told apart.
	With []string `json:"with"`
	// Share is the part of the variance of the ranks that it explains, from 0 to 1; Low and High are its 90 % interval. All are 0 with the verdict unknown.
	Share float64 `json:"share"`
	Low   float64 `json:"low"`
	High  float64 `json:"high"`
	// Verdict is matters, little, unclear (the interval allows both) or unknown (too few results).
	Verdict string `json:"verdict"`
	// Log says that its values are best shown on a logarithmic axis.
	Log    bool          `json:"log"`
	Levels []EffectLevel `json:"levels"`
}

// EffectLevel is one value of a setting, or a range of its values.
type EffectLevel struct {
	// Value is as in the config; null for experiments without this setting. To is the upper end of a range, and is left out otherwise.
	Value json.RawMessage `json:"value"`
	To    *float64        `json:"to,omitempty"`
	Spread
}

// NextSweep is a sweep that is worth running next: a rerun of one experiment with other values.
type NextSweep struct {
	// Kind is refine (between the neighbours of the best value), extend (the best value is at an edge of what was tried) or repeat (with more seeds).
	Kind       string    `json:"kind"`
	Experiment uint64    `json:"experiment"`
	Keys       []NextKey `json:"keys"`
	// Set are the changes, as POST /api/queue/{id}/rerun takes them; Count is how many experiments they make.
	Set   []string `json:"set"`
	Count int      `json:"count"`
}

// NextKey is one setting that a NextSweep varies.
type NextKey struct {
	Key    string    `json:"key"`
	Around float64   `json:"around"`
	Values []float64 `json:"values"`
	// Edge is low or high when the best value is at that end of what was tried; empty otherwise.
	Edge string `json:"edge"`
}
