package api

// Diff says what two experiments have differently.
type Diff struct {
	A       uint64      `json:"a"`
	B       uint64      `json:"b"`
	Config  []DiffValue `json:"config"` // by dotted key, values as JSON; with command, needs and environment
	Code    CodeDiff    `json:"code"`
	Machine []DiffValue `json:"machine"`
	Results []DiffValue `json:"results"` // how they ended, and the last value of each metric
	// Best holds the best values of the goal metric, also if they are equal. It is null if neither
	// experiment has one.
	Best *DiffValue `json:"best"`
	// Parts is the RunComparison of the two.
	Parts []ComparedPart `json:"parts"`
	// Notes say what could not be compared, and why.
	Notes []string `json:"notes"`
	// Interrupted is as in RunComparison.
	Interrupted string `json:"interrupted,omitempty"`
	Codes       Codes  `json:"codes,omitzero"`
}

// DiffValue is one thing that is different; a side is empty where it has none.
type DiffValue struct {
	Key   string `json:"key"`
	A     string `json:"a"`
	B     string `json:"b"`
	Codes Codes  `json:"codes,omitzero"`
}

// CodeDiff compares the code of two experiments.
type CodeDiff struct {
	Same bool `json:"same"` // false where nothing is known of it
	// A and B say in a few words what code each has; empty where nothing is known of it.
	A     string       `json:"a"`
	B     string       `json:"b"`
	Files []CodeChange `json:"files"`
	More  int          `json:"more"` // further files that are different
	Codes Codes        `json:"codes,omitzero"`
}

// CodeChange is one file that two snapshots have differently.
type CodeChange struct {
	Path   string `json:"path"`
	Change string `json:"change"` // added, removed or changed
	// Added and Removed count lines; Patch shows them as diff -u does. Both are left out for large files and what is no text.
	Added   int    `json:"added"`
	Removed int    `json:"removed"`
	Patch   string `json:"patch"`
}

// Differences says in what the configs of some experiments differ.
type Differences struct {
	// Keys are those that not all have with the same value, dotted ("optimizer.lr"), in the order of the configs.
	Keys []string `json:"keys"`
	// Same are the values that all share.
	Same Params      `json:"same"`
	Runs []Different `json:"runs"`
}

// Different are the values of one experiment under Differences.Keys; a key that its config lacks is left out.
type Different struct {
	Experiment uint64 `json:"experiment"`
	Values     Params `json:"values"`
}
