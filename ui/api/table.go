package api

import "github.com/deveronica/cvlab/fsm"

// The values of MeanTable.At and TableColumn.At.
const (
	// AtBest selects a run's values at the step where its goal is best.
	AtBest = "best"
	// AtLast selects the last value of each metric.
	AtLast = "last"
	// AtEach selects the best value of each metric, at whichever step that is.
	AtEach = "each"
)

// The formats of MeanTable.Text.
const (
	FormatMarkdown = "markdown"
	FormatCSV      = "csv"
	FormatLaTeX    = "latex"
)

// TableQuery requests a MeanTable. It selects the experiments that match all of Project, Sweeps,
// IDs and Text, of which at least one is required.
type TableQuery struct {
	Project string
	// Sweeps lists sweeps by the ID of any of their experiments.
	Sweeps []uint64
	IDs    []uint64
	User   string
	Status []fsm.Status
	// Text is a search, and Zone the time zone of its dates.
	Text, Zone string
	TableOptions
	// Format requests MeanTable.Text, in Language (en or ko).
	Format, Language string
}

// TableOptions determines the rows and columns of a MeanTable. All fields are optional.
type TableOptions struct {
	// By lists the settings to group by. The default is all that differ, except seeds and labels.
	By []string
	// Metrics lists the columns. The prefix "last.", "min." or "max." overrides At for one column,
	// and the suffix ":min" or ":max" sets which end of it is best.
	Metrics []string
	// Rank and Goal (min or max) override the metric that determines the best step.
	Rank, Goal string
	// At is AtBest (the default), AtLast or AtEach.
	At string
	// Include lists outcomes to average besides completed: failed, stopped, cancelled, unfinished.
	Include []string
	// Sort is the column by which rows are sorted, best first. The default order is by settings.
	Sort string
	// Digits is the number of decimals. The default depends on the values of each column.
	Digits *int
	// Percent displays scores between 0 and 1 as percentages.
	Percent bool
}

// MeanTable holds the mean and standard deviation of metrics over groups of experiments.
type MeanTable struct {
	// Ranking is the goal that determines each experiment's best step, or null.
	Ranking *Ranking `json:"ranking"`
	// At is best, last or each.
	At string `json:"at"`
	// By lists the settings that the rows are grouped by.
	By      []string      `json:"by"`
	Columns []TableColumn `json:"columns"`
	Rows    []TableRow    `json:"rows"`
	// Caption holds the sentences that say what the values are.
	Caption []string `json:"caption"`
	// Notes explains which experiments and values were left out, and other reasons for caution.
	Notes []string `json:"notes"`
	// Keys and Metrics list the differing settings and the metrics of the experiments.
	Keys    []string `json:"keys"`
	Metrics []string `json:"metrics"`
	// Text is the table in the requested format, if any.
	Text  string `json:"text,omitempty"`
	Codes Codes  `json:"codes,omitzero"`
}

// TableColumn is one metric of a MeanTable.
type TableColumn struct {
	// Name is Metric, with a prefix such as "last." if At differs from the table's.
	Name   string `json:"name"`
	Metric string `json:"metric"`
	// Title is Name with the unit and an arrow for Goal.
	Title string `json:"title"`
	// Goal is min, max, or empty if it is unknown which is better.
	Goal string `json:"goal"`
	// At is best, last, min or max.
	At string `json:"at"`
}

// TableRow is one group of experiments.
type TableRow struct {
	// Settings holds the values of MeanTable.By, and Labels the same as text, in that order.
	Settings Params   `json:"settings"`
	Labels   []string `json:"labels"`
	// Runs lists the experiments that are averaged, once for each of their trainings.
	Runs []uint64 `json:"runs"`
	// Evaluations lists the runs that have evaluated Runs and supply the remaining cells.
	Evaluations []uint64 `json:"evaluations,omitempty"`
	// Excluded lists the group's other experiments by outcome: failed, diverged, stopped,
	// cancelled, unfinished, no_value, superseded or invalid.
	Excluded map[string][]uint64 `json:"excluded"`
	// Mixed lists the parts of Setup in which Runs differ.
	Mixed []string `json:"mixed,omitempty"`
	// Interrupted lists those of Runs whose results come from several attempts.
	Interrupted []uint64 `json:"interrupted,omitempty"`
	// Count is the number of Runs with any exceptions, such as "2 (1 failed)".
	Count string      `json:"count"`
	Cells []TableCell `json:"cells"`
	Codes Codes       `json:"codes,omitzero"`
}

// TableCell summarizes one metric of a group.
type TableCell struct {
	// Mean is null if N is 0, and Deviation (the sample standard deviation) if N is less than 2.
	// Neither is rounded or scaled.
	Mean      Number `json:"mean"`
	Deviation Number `json:"deviation"`
	// N is the number of values. It is less than the number of runs if some lack the metric.
	N int `json:"n"`
	// Text is the cell as displayed, such as "0.712 ± 0.001".
	Text string `json:"text"`
	// Best marks the best mean of the column, and those that are displayed as equal to it.
	Best bool `json:"best"`
}
