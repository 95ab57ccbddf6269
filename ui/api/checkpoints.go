package api

// DeleteCheckpointsRequest deletes the checkpoints of ended runs, except for the best one of each.
type DeleteCheckpointsRequest struct {
	DeleteRequest
	// Listed is the value from a dry run. If it is set, the request fails unless it deletes exactly
	// the files that the dry run has listed. Without it, a run whose best checkpoint is only a guess
	// keeps all its files.
	Listed string `json:"listed,omitempty"`
}

// DeletedCheckpoints is the response to a DeleteCheckpointsRequest. Its Message names the selected
// runs that keep all their checkpoints, and says why.
type DeletedCheckpoints struct {
	Deleted
	Runs []RunCheckpoints `json:"runs"`
	// Listed identifies the files that are deleted.
	Listed string `json:"listed"`
}

// RunCheckpoints lists the checkpoints of one run that are deleted, and those that are kept.
type RunCheckpoints struct {
	Experiment uint64           `json:"experiment"`
	Delete     []CheckpointFile `json:"delete"`
	Keep       []CheckpointFile `json:"keep"`
}

// CheckpointFile is a path in all attempts of a run.
type CheckpointFile struct {
	Path string `json:"path"`
	// Bytes is the size of its versions, without copies on other machines.
	Bytes uint64 `json:"bytes"`
	// Reason says why it is kept.
	Reason string `json:"reason,omitempty"`
	Codes  Codes  `json:"codes,omitzero"`
}
