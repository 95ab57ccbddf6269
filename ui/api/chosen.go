package api

// ChosenFile is a file of an earlier run that cvlab selected for a submission, by a pattern or as
// the best checkpoint.
type ChosenFile struct {
	// Name is the destination in the working directory.
	Name       string `json:"name"`
	Experiment uint64 `json:"experiment"`
	Path       string `json:"path"`
	// Source is set in place of Path while the choice waits for the run, as in "17:best".
	Source string `json:"source,omitempty"`
	// Reason explains the choice.
	Reason string `json:"reason"`
	Codes  Codes  `json:"codes,omitzero"`
}
