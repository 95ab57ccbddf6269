package fsm

import "path"

// Terminal describes what a command could read where it was submitted, beyond its tracked code.
// Only readers of the code see it.
type Terminal struct {
	// Node is the submitting machine, or "" if the computer is not part of the cluster. A request has
	// its name, and the state its ID.
	Node string `json:"node,omitempty"`
	// Home is the home directory there. A run may have another.
	Home string `json:"home,omitempty"`
	// Directories are the unregistered data on that machine. None lies in another.
	Directories []Directory `json:"directories,omitempty"`
	// Own are the data directories of which a run may have its own.
	Own []OwnData `json:"own,omitempty"`
	// Reached is the data in or beside the project that runs have turned out to use by relative paths.
	Reached []string `json:"reached,omitempty"`
	// Borrowed is set if they are another user's. Runs then get only copies, and put nothing back.
	Borrowed bool `json:"borrowed,omitempty"`
	// NoSearch is set by --local-data none. A run then reads what its machine has.
	NoSearch bool `json:"no_search,omitempty"`
	// Variables names those of Spec.Exported that the command or its sources read.
	Variables []string `json:"variables,omitempty"`
	// Shipped lists the paths that are part of the code only because something names them.
	Shipped []string `json:"shipped,omitempty"`
	// Left lists what the command or its sources name, but the run does not get.
	Left []LeftBehind `json:"left,omitempty"`
}

// MaxDirectories leaves room among MaxInputs for datasets and environments.
const MaxDirectories = MaxInputs / 2

// Directory is unregistered data. Runs on the submitting machine use it in place, and others get a
// copy at the same path.
type Directory struct {
	// Path is absolute. One that is named for data need not exist yet.
	Path string `json:"path"`
	// Only limits a copy to these relative paths, which need not exist.
	Only []string `json:"only,omitempty"`
	// Except are relative paths that a copy lacks, because datasets appear there.
	Except []string `json:"except,omitempty"`
	// Links has the targets of the entries that link to other Directories, which a copy shows there.
	Links map[string]string `json:"links,omitempty"`
	// File is set if Path is a single file.
	File bool `json:"file,omitempty"`
}

// OwnData is a data directory that is no link in a run, because a part of it is shipped or because
// it does not follow. What the run adds there is put back. If it is also a Directory, the run gets
// links to the entries that are not shipped.
type OwnData struct {
	// Path is the submitter's directory, and At the run's, relative to its run directory.
	Path string `json:"path"`
	At   string `json:"at"`
}

// input returns the input that provides a tree of the directory. That of a file has only the file.
func (d Directory) input(tree string) Input {
	in := Input{Tree: tree, Kind: TreeDataset, Path: d.Path}
	if d.File {
		in.Sub = path.Base(d.Path)
	}
	return in
}

// LeftBehind is a variable or a path that does not follow a run.
type LeftBehind struct {
	Name  string    `json:"name"`
	Cause LeftCause `json:"cause"`
}

// LeftCause is why an input does not follow a run.
type LeftCause string

// Values of LeftCause.
const (
	LeftSecret     LeftCause = "secret"     // a variable with a credential
	LeftValue      LeftCause = "value"      // a variable whose value cannot be passed
	LeftCredential LeftCause = "credential" // a file with credentials
	LeftOutput     LeftCause = "output"     // an output of an earlier training
)
