package api

// Input is a dataset or an environment snapshot that follows a run to its machine.
type Input struct {
	Kind string `json:"kind"` // "dataset" or "environment"
	// Dataset (as OWNER/NAME) and Version are empty for an environment.
	Dataset string `json:"dataset,omitempty"`
	Version int    `json:"version,omitempty"`
	// Latest is set until the original has been checked for edits, which would make a new Version.
	Latest bool `json:"latest,omitempty"`
	// Subdirectory is set if the run sees only that part of the dataset.
	Subdirectory string `json:"subdirectory,omitempty"`
	// Path is where the run sees it: absolute, or relative to its working directory.
	Path string `json:"path"`
	Tree string `json:"tree"` // digest of the manifest
	// Hub is "huggingface" or "torch" for pretrained weights, which that library finds by itself.
	Hub string `json:"hub,omitempty"`
}

// ListedInput is something that the command of a submission reads, and what becomes of it.
type ListedInput struct {
	Way  InputWay  `json:"way"`
	Kind InputKind `json:"kind"`
	// Name is the code's digest, the name of a variable or dataset, or a path.
	Name string `json:"name"`
	// Sentence describes it. For what is left behind, it has the reason and the remedy.
	Sentence string `json:"sentence"`
	// Dataset is set for a registered dataset.
	Dataset *Input `json:"dataset,omitempty"`
	Codes   Codes  `json:"codes,omitzero"`
}

// InputWay is how an input reaches a run.
type InputWay string

// Values of InputWay.
const (
	WayShipped InputWay = "shipped" // stored with the submission
	WayData    InputWay = "data"    // provided on the run's machine
	WayLeft    InputWay = "left"    // left behind
)

// InputKind is what an input is.
type InputKind string

// Values of InputKind.
const (
	InputCode     InputKind = "code"
	InputVariable InputKind = "variable"
	InputPath     InputKind = "path"
	InputDataset  InputKind = "dataset"
)
