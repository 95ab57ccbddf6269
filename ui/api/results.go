package api

import (
	"encoding/json"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// ResultTable holds experiments with their differing settings and their results, so that one
// response is enough for a results table.
type ResultTable struct {
	Ranking *Ranking `json:"ranking"`
	// Total is the number of matching experiments. Runs lists the best first, followed by those
	// without a value, newest first.
	Total int         `json:"total"`
	Runs  []ResultRow `json:"runs"`
	// Keys lists the settings that differ, in config order. Same holds the settings that all share.
	Keys []SettingKey `json:"keys"`
	Same Params       `json:"same"`
	// Missing lists the requested IDs that do not exist or are in a private project.
	Missing []uint64 `json:"missing"`
	// Analysis covers all matching experiments. It is null unless it was requested and there is a
	// ranking.
	Analysis *Analysis `json:"analysis"`
	// Curves lists the series of the first 100 runs, with points for the ranking's metric. It is
	// empty unless points were requested.
	Curves []Metrics `json:"curves"`
	// Goals maps the metrics of Runs to min or max. It omits those whose name implies no direction,
	// except for the ranking's metric.
	Goals map[string]string `json:"goals"`
	// Resolved maps each name requested with resolve to the name that the runs use for it. It omits
	// names that match no metric.
	Resolved map[string]string `json:"resolved"`
	// Index is the log index of the state that the table was built from.
	Index uint64 `json:"index"`
}

// SettingKey is a dotted config key ("optimizer.lr"), or a command option without its dashes.
type SettingKey struct {
	Key string `json:"key"`
	// Role is "seed" for keys that only repeat an experiment, "label" for names and output
	// directories, and "setting" for all others.
	Role string `json:"role"`
}

// ResultRow is one experiment in a ResultTable. Fields that also exist in Experiment have the same
// meaning.
type ResultRow struct {
	ID      uint64     `json:"id"`
	Name    string     `json:"name"`
	Project string     `json:"project"`
	User    string     `json:"user"`
	Status  fsm.Status `json:"status"`
	// Label is as in Experiment.
	Label string `json:"label,omitempty"`
	// Evaluates is the ID of the training, if the run only evaluates its checkpoint.
	Evaluates uint64 `json:"evaluates,omitempty"`
	// Outcome classifies the experiment for the analysis: completed, diverged, stopped (early),
	// open or left_out.
	Outcome string   `json:"outcome"`
	Sweep   *uint64  `json:"sweep"`
	Attempt int      `json:"attempt"`
	Node    string   `json:"node"`
	Tags    []string `json:"tags"`
	// Trainings has a row for each of several trainings that the query finds, numbered by Training.
	// The analysis counts those in place of the run.
	Trainings []ResultRow `json:"trainings,omitempty"`
	Training  int         `json:"training,omitempty"`
	// Unfinished is set if the row's training ended before it was done, whatever the run's Status.
	Unfinished bool `json:"unfinished,omitempty"`
	// Interrupted is set if its result comes from several attempts.
	Interrupted bool `json:"interrupted,omitempty"`
	// Settings holds the experiment's values for ResultTable.Keys.
	Settings Params           `json:"settings"`
	Metrics  map[string]Value `json:"metrics"`
	Setup    Setup            `json:"setup"`
	// Value is the experiment's best value according to the ranking, or null.
	Value Number `json:"value"`
	// Result holds all metrics at the step of Value, or null.
	Result    *Result    `json:"result"`
	CreatedAt time.Time  `json:"created_at"`
	StartedAt *time.Time `json:"started_at"`
	EndedAt   *time.Time `json:"ended_at"`
}

// Result is the result row of a run: all of its metrics at the step where the goal is best.
type Result struct {
	// Ranking is the goal. Its metric has the name that this run uses.
	Ranking Ranking `json:"ranking"`
	// Value is the goal's best value. It is null if the run has diverged.
	Value Number `json:"value"`
	// Step and Epoch locate Value. Each is null if it is unknown.
	Step  Number `json:"step"`
	Epoch Number `json:"epoch"`
	// Values holds the metrics at that step, including the goal. A metric that was not measured
	// there is omitted.
	Values map[string]Number `json:"values"`
	// Final lists the Values that are not of that step: test metrics that were measured only once,
	// after training, on the model that the script chose.
	Final []string `json:"final,omitempty"`
	// Partial reports that Values holds only the goal, because the row was not stored and the run's
	// files were not or could not be read.
	Partial bool `json:"partial"`
	// Diverged reports that the loss or the goal became NaN or infinite and stayed so.
	Diverged bool `json:"diverged"`
	// Failed reports that the run failed after it had reached Value.
	Failed bool `json:"failed"`
	// MeanOf is set if the values are means over that many trainings, each at its own best step.
	MeanOf int `json:"mean_of,omitempty"`
	// Source is where Value was read. It is omitted if that is unknown.
	Source *ResultSource `json:"source,omitempty"`
}

// OutputFile is the File of a series or a result that was read from a run's output.
const OutputFile = "output"

// ResultSource is the file, or the line of the output, that a result was read from.
type ResultSource struct {
	Attempt int `json:"attempt"`
	// File is relative to the run directory, or OutputFile.
	File string `json:"file"`
	// Line is the number of the line in the output, from 1. It is omitted for other files.
	Line int64 `json:"line,omitempty"`
	// Text is up to 500 bytes of that line, with secrets masked. Only the details of a single
	// experiment have it, and only while the caller can read the output.
	Text string `json:"text,omitempty"`
}

// Analysis summarizes the results of a set of experiments.
type Analysis struct {
	Outcomes Outcomes `json:"outcomes"`
	// Seeds lists the keys over which Groups are averaged.
	Seeds []string `json:"seeds"`
	// Groups lists the 20 best combinations of settings, best first.
	Groups []SeedGroup `json:"groups"`
	// Tied reports whether the first two groups have the same mean, or a difference within the
	// noise of their seeds (Welch's test, 95%).
	Tied bool `json:"tied"`
	// Effects lists the settings that differ: those that matter first, and then by share.
	Effects []Effect `json:"effects"`
	// Unexplained is the share of the variance that is due to seeds and to interactions between
	// settings. It is null if there are too few results.
	Unexplained *float64   `json:"unexplained"`
	Next        *NextSweep `json:"next"`
	// Notes says if the analyzed experiments differ, or may differ, in their Setup.
	Notes []string `json:"notes"`
	Codes Codes    `json:"codes,omitzero"`
}

// Outcomes counts the experiments of an analysis by outcome.
type Outcomes struct {
	// Completed counts experiments that succeeded with a value. Only these contribute to means.
	Completed int `json:"completed"`
	// Diverged experiments rank below all others. Stopped experiments were stopped early, and rank
	// by the value that they had reached.
	Diverged int `json:"diverged"`
	Stopped  int `json:"stopped"`
	// Open experiments are queued or running. LeftOut experiments failed, were cancelled, or have
	// no value. The analysis ignores both.
	Open    int `json:"open"`
	LeftOut int `json:"left_out"`
	// Interrupted counts those of LeftOut that reached a value before they failed or were
	// cancelled. One of them can be the best run.
	Interrupted int `json:"interrupted"`
}

// Spread summarizes the completed experiments of a group. Mean is null if there are none, and
// Deviation (the sample standard deviation) if there are fewer than two.
type Spread struct {
	Outcomes  Outcomes `json:"outcomes"`
	Mean      Number   `json:"mean"`
	Deviation Number   `json:"deviation"`
}

// SeedGroup is a set of experiments that differ only in their seeds.
type SeedGroup struct {
	Settings Params `json:"settings"`
	Spread
	// Best is the group's best completed experiment, or 0.
	Best uint64 `json:"best"`
	// Mixed lists the parts of Setup in which the averaged experiments differ.
	Mixed []string `json:"mixed,omitempty"`
	// Interrupted lists the averaged experiments whose results come from several attempts.
	Interrupted []uint64 `json:"interrupted,omitempty"`
}

// Effect describes how much the result depends on one setting.
type Effect struct {
	Key string `json:"key"`
	// With lists the settings that always changed together with Key, so that their effects cannot
	// be separated.
	With []string `json:"with"`
	// Share is the fraction of the variance of the ranks that the setting explains, from 0 to 1.
	// Low and High are its 90% interval. All three are 0 if the verdict is unknown.
	Share float64 `json:"share"`
	Low   float64 `json:"low"`
	High  float64 `json:"high"`
	// Verdict is matters, little, unclear (the interval allows both) or unknown (too few results).
	Verdict string `json:"verdict"`
	// Log reports whether the values are best shown on a logarithmic axis.
	Log    bool          `json:"log"`
	Levels []EffectLevel `json:"levels"`
}

// EffectLevel is one value of a setting, or a range of its values.
type EffectLevel struct {
	// Value is the value in the config, or null for experiments without this setting. To is the
	// upper end of a range, and is omitted for a single value.
	Value json.RawMessage `json:"value"`
	To    *float64        `json:"to,omitempty"`
	Spread
}

// NextSweep is a suggested follow-up sweep: a rerun of one experiment with different values.
type NextSweep struct {
	// Kind is refine (between the neighbors of the best value), extend (the best value is at an
	// edge of the tried range) or repeat (with more seeds).
	Kind       string    `json:"kind"`
	Experiment uint64    `json:"experiment"`
	Keys       []NextKey `json:"keys"`
	// Set lists the changes in the form that POST /api/queue/{id}/rerun accepts. Count is the
	// number of experiments that they create.
	Set   []string `json:"set"`
	Count int      `json:"count"`
}

// NextKey is one setting that a NextSweep varies.
type NextKey struct {
	Key    string    `json:"key"`
	Around float64   `json:"around"`
	Values []float64 `json:"values"`
	// Edge is low or high if the best value is at that end of the tried range, and empty otherwise.
	Edge string `json:"edge"`
}
