package places

import "time"

// KnownVariable asks for a record of what a job reads. It lists the directories to leave out, one on
// each line.
const KnownVariable = "CVLAB_KNOWN_PATHS"

// InRun begins the path of an Access in the run directory, where only absent paths and listings are
// recorded.
const InRun = "/.run/"

// Access is a job's first test, opening or reading of a path.
type Access struct {
	Path string    `json:"path"`
	At   time.Time `json:"at"`
	// Absent is set if nothing was there.
	Absent bool   `json:"absent,omitempty"`
	Source Source `json:"source,omitempty"`
	// Made is the change time of a file that it has opened, and Read is set if that was for reading.
	Made time.Time `json:"made,omitzero"`
	Read bool      `json:"read,omitempty"`
}

// Source says who has chosen a path.
type Source int

// The values of Source.
const (
	Library    Source = iota // or it is unknown
	BelowNamed               // a library, in a directory that the program has passed to it
	Named                    // the program's own code
	Current                  // a library that has compared its download with the server's
)
