package api

// Check is the result of testing all machines. It is the response of POST /api/cluster/check.
type Check struct {
	// OK is false if any finding is a failure.
	OK       bool      `json:"ok"`
	Findings []Finding `json:"findings"`
}

// Finding is the result of one check of "cvlab doctor".
type Finding struct {
	// Check names what was checked, such as "test job".
	Check string `json:"check"`
	// Machine is the name of the machine that was checked, if the finding is about a single member.
	Machine string `json:"machine,omitempty"`
	// OK is false for a failure. Neither a warning nor a skipped check is a failure.
	OK      bool   `json:"ok"`
	Warning bool   `json:"warning,omitempty"`
	Skipped bool   `json:"skipped,omitempty"`
	Detail  string `json:"detail"`
	// Fix is a command or sentence that explains what to do, if anything.
	Fix   string `json:"fix,omitempty"`
	Codes Codes  `json:"codes,omitzero"`
}
