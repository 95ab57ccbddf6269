package api

import (
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// FilesDeleted says when, by whom and why the files of a run were deleted.
type FilesDeleted struct {
	At    time.Time `json:"at"`
	By    string    `json:"by"`    // empty when their keep time was over
	Bytes uint64    `json:"bytes"` // that were freed
	// Sentence says it for people.
	Sentence string `json:"sentence"`
	Codes    Codes  `json:"codes,omitzero"`
}

// DeleteRequest deletes the files of runs that have ended: those numbered in IDs, or else those that Select finds.
type DeleteRequest struct {
	IDs    []uint64    `json:"ids,omitempty"`
	Select *BulkSelect `json:"select,omitempty"`
	// DryRun only says what would be deleted.
	DryRun bool `json:"dry_run,omitempty"`
	// SpareKept leaves out the runs that are tagged keep or are the best of their project.
	SpareKept bool `json:"spare_kept,omitempty"`
}

// Deleted is the answer to a DeleteRequest: whose files are deleted, or would be, and how much they take.
type Deleted struct {
	Changed
	Bytes uint64 `json:"bytes"`
	// CodeBytes and EnvironmentBytes are the parts of Bytes that are shipped code and environment
	// snapshots which no other run needs.
	CodeBytes        uint64 `json:"code_bytes,omitempty"`
	EnvironmentBytes uint64 `json:"environment_bytes,omitempty"`
	// Keep and Best are the selected runs that are tagged keep, and those that are the best of their
	// project. With SpareKept, they are not in Experiments.
	Keep []uint64 `json:"keep,omitempty"`
	Best []uint64 `json:"best,omitempty"`
}

// Expiring is what a project's keep time deletes within the next seven days.
type Expiring struct {
	Runs  int       `json:"runs"`
	Bytes uint64    `json:"bytes"`
	At    time.Time `json:"at"` // of the first
}

// KeepPatch changes how long files are kept after the end of a run where a project does not say it.
type KeepPatch struct {
	// Keep is a time such as 90d, or forever.
	Keep string `json:"keep"`
}

// KeepAnswer is the answer to a KeepPatch.
type KeepAnswer struct {
	Keep string `json:"keep"`
}

// KeptFor is why files stay though the project has a keep time.
type KeptFor = fsm.Kept
