package api

// Input is a dataset or an environment snapshot that follows a run to its machine.
type Input struct {
	Kind string `json:"kind"` // "dataset" or "environment"
	// Dataset (as OWNER/NAME) and Version are empty for an environment.
	Dataset string `json:"dataset,omitempty"`
	Version int    `json:"version,omitempty"`
	// Subdirectory is set if the run sees only that part of the dataset.
	Subdirectory string `json:"subdirectory,omitempty"`
	// Path is where the run sees it: absolute, or relative to its working directory.
	Path string `json:"path"`
	Tree string `json:"tree"` // digest of the manifest
	// Hub is "huggingface" or "torch" for pretrained weights, which that library finds by itself.
	Hub string `json:"hub,omitempty"`
}
