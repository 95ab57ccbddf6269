// Package programs records how the programs of a job end, in any language. A script can hide that
// from the job's exit code. The package only reads files and the kernel's notifications, so the job
// runs as it does in a terminal.
package programs

// OutputName stands for the job's output among the names of files. It equals runs.Output.
const OutputName = ".cvlab/out.log"

// Unknown is the Code of a program if the kernel does not report it.
const Unknown = -1

// Line is a line that an Observer writes, as JSON.
type Line struct{ Exit *Record }

// Record describes a program. It replaces an earlier Record with its ID that is Running. One
// without a Name only withdraws that.
type Record struct {
	// ID is the one that the Python hooks give to the same process.
	ID string
	// Name is that of its script or executable. Arguments may be secret, so only their Digest is
	// kept.
	Name   string
	Digest uint16
	// Main is set if its exit code is the job's, and Piped if its input is a pipe.
	Main, Piped bool
	// Running is set if it has not ended yet. After a power cut, that is all that remains of it.
	Running bool `json:",omitzero"`
	// CPU is the time that it had computed when it was last seen, in seconds.
	CPU float64
	// Began and Ended are when it was first seen and when it was found gone, in Unix seconds.
	Began, Ended float64
	// Code is its exit code, which is 128 plus Signal if a signal has killed it.
	Code, Signal int
	// Output holds the files that its output reaches, by their paths in the run directory.
	// Stdout is the one in which its standard output ends, or "".
	Output map[string]Span
	Stdout string
}

// Span holds the sizes of a file when a program was first seen, when it was last seen, and just
// after its end. The last may include output of the next command.
type Span struct{ From, Seen, To int64 }
