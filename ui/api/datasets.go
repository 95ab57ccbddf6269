package api

import "time"

// DatasetsAnswer lists the datasets that the caller may use, and the cache of each machine.
type DatasetsAnswer struct {
	Datasets []Dataset `json:"datasets"`
	// Environments are the caller's environment snapshots; administrators see those of all users.
	Environments []EnvironmentSnapshot `json:"environments"`
	Machines     []MachineCache        `json:"machines"`
}

// Dataset is a registered directory and its versions.
type Dataset struct {
	Name  string `json:"name"`
	Owner string `json:"owner"`
	// Ref names the dataset in the caller's commands and requests: NAME for their own, and
	// OWNER/NAME for others.
	Ref string `json:"ref"`
	// Lab is true if all users may use the dataset. Otherwise its owner and the readers of
	// Projects may.
	Lab      bool     `json:"lab"`
	Projects []string `json:"projects"`
	// Node is the name of the machine on which Path was registered.
	Node string `json:"node"`
	Path string `json:"path"`
	// Hub is "huggingface" or "torch" if the directory is that library's cache of pretrained
	// weights.
	Hub string `json:"hub"`
	// MayChange is true if the caller may pin or remove the dataset. Only its owner may update or
	// share it.
	MayChange bool             `json:"may_change"`
	Versions  []DatasetVersion `json:"versions"` // newest first
	// Problem explains why the newest version cannot be used, or why it may be out of date.
	Problem string `json:"problem"`
	// Warnings tell the owner which unfinished runs have lost their access or their version.
	Warnings []string `json:"warnings,omitempty"`
	// BootID and Mark let a client tell whether its own directory at Path is the registered one:
	// they identify the machine and the directory.
	BootID string `json:"boot_id,omitempty"`
	Mark   string `json:"mark,omitempty"`
	Codes  Codes  `json:"codes,omitzero"`
}

// DatasetVersion is the immutable content of a dataset at one time.
type DatasetVersion struct {
	Version   int          `json:"version"`
	Tree      string       `json:"tree"` // digest of the manifest
	Bytes     int64        `json:"bytes"`
	Files     int64        `json:"files"`
	CreatedAt time.Time    `json:"created_at"`
	Holders   []TreeHolder `json:"holders"`
}

// EnvironmentSnapshot is a stored Python environment, including the base interpreter of a venv.
type EnvironmentSnapshot struct {
	Tree      string       `json:"tree"` // digest of the manifest
	Owner     string       `json:"owner"`
	Path      string       `json:"path"` // where runs see it
	Bytes     int64        `json:"bytes"`
	Files     int64        `json:"files"`
	CreatedAt time.Time    `json:"created_at"`
	Holders   []TreeHolder `json:"holders"`
	// Source is the environment option that takes a new snapshot, such as gpu1:~/envs/vision.
	Source string `json:"source,omitempty"`
}

// The states of a TreeHolder.
const (
	HolderCopying  = "copying"
	HolderComplete = "complete"
	HolderFailed   = "failed"
)

// TreeHolder is a machine that has, or is receiving, a dataset version or an environment snapshot.
type TreeHolder struct {
	Node  string `json:"node"`  // the machine's name
	State string `json:"state"` // "copying", "complete" or "failed"
	// Original is true for a user's own directory at Path, and false for a copy in the cache.
	Original bool   `json:"original"`
	Path     string `json:"path"`
	Pinned   bool   `json:"pinned"`
	Online   bool   `json:"online"`
	// Syncing is true while a complete holder copies its original from a file server.
	Syncing bool `json:"syncing,omitempty"`
	// Received is the number of bytes that a copying machine has so far, and Rate its speed in
	// bytes per second. Remaining is the estimated number of seconds left, or 0 if unknown.
	Received  int64   `json:"received"`
	Rate      int64   `json:"rate"`
	Remaining float64 `json:"remaining"`
	Reason    string  `json:"reason"` // why the copy failed
	Codes     Codes   `json:"codes,omitzero"`
}

// MachineCache describes a machine's cache of datasets and environments. Sizes are in bytes, and 0
// if the machine is offline.
type MachineCache struct {
	Node   string `json:"node"` // the machine's name
	Online bool   `json:"online"`
	Used   int64  `json:"used"`
	Limit  int64  `json:"limit"`
}

// DatasetRequest registers a directory as a dataset of the caller, without copying it.
type DatasetRequest struct {
	Name string `json:"name"`
	Path string `json:"path"`           // absolute
	Node string `json:"node,omitempty"` // the machine that has Path; default: the contacted one
	// Lab shares the dataset with all users, and Projects with the readers of those projects.
	Lab      bool     `json:"lab,omitempty"`
	Projects []string `json:"projects,omitempty"`
}

// DatasetUpdate records the current content of a dataset's directory as a new version, unless it is
// unchanged. Node and Path default to the registered ones; set them if the directory has moved.
type DatasetUpdate struct {
	Node string `json:"node,omitempty"`
	Path string `json:"path,omitempty"`
}

// DatasetSharing changes who may use a dataset.
type DatasetSharing struct {
	// Private first withdraws all sharing.
	Private bool     `json:"private,omitempty"`
	Lab     *bool    `json:"lab,omitempty"`
	Add     []string `json:"add,omitempty"`    // projects
	Remove  []string `json:"remove,omitempty"` // projects
}

// DatasetCopies selects the copies of a dataset to make, pin or unpin.
type DatasetCopies struct {
	// Nodes are machine names. If it is empty, sync selects all machines that run experiments, and
	// pin and unpin select all that hold the dataset.
	Nodes []string `json:"nodes,omitempty"`
	// Version is the version to sync, by default the newest. A pin always applies to the newest.
	Version int `json:"version,omitempty"`
}

// SnapshotRequest snapshots a conda environment or venv of the caller for a submission.
type SnapshotRequest struct {
	Path string `json:"path"`           // the absolute prefix
	Node string `json:"node,omitempty"` // the machine that has Path; default: the contacted one
}

// SnapshotPending, as the environment_snapshots of a preview, stands for the snapshots that the
// submission will have.
const SnapshotPending = "pending"

// The states of a Scan.
const (
	ScanRunning   = "running"
	ScanDone      = "done"
	ScanFailed    = "failed"
	ScanCancelled = "cancelled"
)

// Scan is a machine's work of reading a directory, which can take minutes. It continues without its
// client, and can be queried through any node until 10 minutes after it has ended.
type Scan struct {
	ID    string `json:"id"`
	Node  string `json:"node"` // the machine's name
	Path  string `json:"path"`
	State string `json:"state"` // "running", "done", "failed" or "cancelled"
	// Files and Bytes count what has been read so far. The totals are 0 while they are unknown.
	Files      int64 `json:"files"`
	Bytes      int64 `json:"bytes"`
	TotalFiles int64 `json:"total_files"`
	TotalBytes int64 `json:"total_bytes"`
	// Dataset (as OWNER/NAME) and Version name the result of a dataset's scan.
	Dataset string `json:"dataset"`
	Version int    `json:"version"`
	// Unchanged is true if the content was already known, so that no version was added.
	Unchanged bool `json:"unchanged"`
	// Trees holds the result once the scan is done.
	Trees []ScannedTree `json:"trees"`
	// Warnings name what was left out, such as credential files, and the affected unfinished runs.
	Warnings []string `json:"warnings"`
	// Error is the reason that the scan failed.
	Error string `json:"error"`
	// Index is the position in the log at which the result is committed.
	Index uint64 `json:"index"`
	Codes Codes  `json:"codes,omitzero"`
}

// ScannedTree is a version of a directory that a Scan has recorded.
type ScannedTree struct {
	ID    string `json:"id"`
	Path  string `json:"path"`
	Bytes int64  `json:"bytes"`
	Files int64  `json:"files"`
	// NewBytes is the part of an environment that the machine had not stored before.
	NewBytes int64 `json:"new_bytes,omitempty"`
}
