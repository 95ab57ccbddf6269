package api

// RulesRequest asks what reading rules would find in the output of a project's runs.
type RulesRequest struct {
	Project string `json:"project"`
	// Rules are pieces of printed lines with placeholders, such as "mAP@all = {val/mAP}".
	Rules []string `json:"rules"`
	// Experiment is searched first, if it is set. The newest runs follow.
	Experiment uint64 `json:"experiment,omitempty"`
}

// RulesPreview is what reading rules find in the output of a project's newest runs.
type RulesPreview struct {
	// Runs is the number of runs whose output was searched.
	Runs  int           `json:"runs"`
	Rules []RulePreview `json:"rules"`
	// Metric would become the project's goal; it is empty if the goal would not change. Goal is
	// empty if the name implies no direction, and must then be specified when the rules are added.
	Metric string `json:"metric"`
	Goal   string `json:"goal"`
	// Warnings names the rules that match nothing, and output that was not searched.
	Warnings []Problem `json:"warnings"`
	// Problem is set instead of the other fields if a rule is invalid.
	Problem *Problem `json:"problem,omitempty"`
}

// RulePreview is what one rule finds.
type RulePreview struct {
	Rule    string `json:"rule"`
	Matches int    `json:"matches"`
	// Samples holds the first matches and the last one.
	Samples []RuleSample `json:"samples"`
}

// RuleSample is a line that a rule matches.
type RuleSample struct {
	Experiment uint64 `json:"experiment"`
	Line       int    `json:"line"` // counted from 1
	Text       string `json:"text"` // shortened if it is long
	// Values holds the number for each placeholder.
	Values map[string]Number `json:"values"`
}
