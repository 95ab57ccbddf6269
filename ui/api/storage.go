package api

// Storage is the response of GET /api/storage. Sizes are in bytes.
type Storage struct {
	Machines []MachineStorage `json:"machines"`
	// Users and Projects are the largest ones, without copies. If one machine was requested, they
	// count only its run files.
	Users    []DiskOwner `json:"users"`
	Projects []DiskOwner `json:"projects"`
}

// DiskOwner is a user or a project with the size of its files.
type DiskOwner struct {
	Name  string `json:"name"`
	Bytes uint64 `json:"bytes"`
}

// MachineStorage describes what fills a machine's disk, and what depends on it.
type MachineStorage struct {
	Node   string `json:"node"`
	NodeID string `json:"node_id"`
	// Disk is null if the machine did not respond. AtRisk is then what the others know of it.
	Disk   *DiskUse `json:"disk"`
	AtRisk AtRisk   `json:"at_risk"`
	// Uncopied describes the files that runs have left there, which no handover copies: those in
	// Downloads, and those that the experiments in Outside have written outside their directories.
	Uncopied string   `json:"uncopied,omitempty"`
	Outside  []uint64 `json:"outside,omitempty"`
	// Downloads lists the directories that runs share, by path. A size of 0 is not measured yet.
	Downloads []DiskOwner `json:"downloads,omitempty"`
	// Advice names the cause and the remedy if the state of Disk is not ok, and otherwise if copies
	// to the machine fail repeatedly.
	Advice string `json:"advice,omitempty"`
	Codes  Codes  `json:"codes,omitzero"`
}

// DiskUse divides the file system of a data directory.
type DiskUse struct {
	// State is ok, low or full. Unless it is ok, the machine accepts no runs.
	State string `json:"state"`
	Total int64  `json:"total"`
	// RunFiles were written by the machine's own runs. Copies are those of other machines' runs,
	// the snapshots of running ones, and shipped code.
	RunFiles int64 `json:"run_files"`
	Copies   int64 `json:"copies"`
	// Datasets and Environments are cvlab's copies. Originals count as Other.
	Datasets     int64 `json:"datasets"`
	Environments int64 `json:"environments"`
	Other        int64 `json:"other"`
	Free         int64 `json:"free"`
	// Floor is the free space below which the disk is low.
	Floor int64 `json:"floor"`
	// Downloads is the part of Other in the directories that runs share.
	Downloads int64 `json:"downloads,omitempty"`
	// NoInodes is set if the disk can take hardly any more files, whatever their size.
	NoInodes bool `json:"no_inodes,omitempty"`
}

// AtRisk lists what would be lost with a machine, because no other reachable machine has it.
type AtRisk struct {
	// Summary describes it in a few words. It is empty if nothing would be lost.
	Summary string `json:"summary"`
	Bytes   int64  `json:"bytes"`
	// Experiments holds the sorted IDs of all that would lose files, and Largest up to 100 of them.
	Experiments []uint64     `json:"experiments"`
	Largest     []RunAtRisk  `json:"largest"`
	Trees       []TreeAtRisk `json:"trees"`
	// Code is the number of snapshots of shipped code.
	Code int `json:"code"`
	// NoRoom is set if some of it lacks a copy because no other machine has room.
	NoRoom bool `json:"no_room"`
	// Running experiments would only lose what they wrote since their last copy.
	Running []uint64 `json:"running"`
	// Unchecked is the number of experiments whose copies have yet to be counted, as after a
	// restart.
	Unchecked int   `json:"unchecked"`
	Codes     Codes `json:"codes,omitzero"`
}

// RunAtRisk is the part of an experiment that only one machine has.
type RunAtRisk struct {
	ID      uint64 `json:"id"`
	Name    string `json:"name"`
	User    string `json:"user"`
	Project string `json:"project"`
	Bytes   int64  `json:"bytes"`
	// Files is 0 if the files have not been listed.
	Files int `json:"files"`
}

// TreeAtRisk is a dataset or an environment snapshot that only one machine has.
type TreeAtRisk struct {
	// Kind is dataset or environment.
	Kind string `json:"kind"`
	// Name is OWNER/NAME or an environment's path. It is empty if the caller may not see it.
	Name  string `json:"name"`
	User  string `json:"user"`
	Bytes int64  `json:"bytes"`
	// Original is set for a user's own directory, which is copied only when something needs it.
	Original bool `json:"original"`
}

// Values of Handover.State.
const (
	HandoverCopying = "copying"
	HandoverDone    = "done"
	// HandoverStuck means that no other machine takes the rest. The machine keeps trying.
	HandoverStuck = "stuck"
	// HandoverUnavailable means that the machine is offline.
	HandoverUnavailable = "unavailable"
)

// Handover is the progress of a machine that copies its last copies to the others.
type Handover struct {
	State string `json:"state"`
	// Done and Total are in bytes.
	Done  int64 `json:"done"`
	Total int64 `json:"total"`
	// Open is the number of attempts that still run there.
	Open int    `json:"open"`
	Left AtRisk `json:"left"`
	// SingleCopy is what only one of the other machines has. Once Left is empty, that is copied
	// too. What remains when the handover is done has found no room, so the disk should be kept.
	SingleCopy *AtRisk `json:"single_copy,omitempty"`
}

// Departure holds the options for removing a machine.
type Departure struct {
	// Off confirms that the machine is powered off.
	Off bool
	// AcceptLoss removes it without a handover.
	AcceptLoss bool
}
