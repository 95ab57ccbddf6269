package api

// ChosenFile is a file of an earlier run that cvlab selected for a submission, by a pattern or as
// the best checkpoint.
type ChosenFile struct {
	// Name is the destination in the working directory.
	Name       string `json:"name"`
	Experiment uint64 `json:"experiment"`
	Path       string `json:"path"`
	// Reason explains the choice.
	Reason string `json:"reason"`
	Codes  Codes  `json:"codes,omitzero"`
}
