// Package runs defines the types that a node's components use for the data that runs write: output,
// files, metrics and checkpoints. Package archive reads that data from any machine, wherever it is
// stored. The types are separate because the CLI, which also runs on macOS and Windows, uses them
// too.
package runs

import (
	"errors"
	"io"
	"io/fs"
	"time"

	"github.com/deveronica/cvlab/executor/lib/outlog"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// Ref identifies the files of one attempt on one machine.
type Ref struct {
	Token      fsm.Token `json:"token"`
	Experiment uint64    `json:"experiment"`
	Attempt    int       `json:"attempt"` // starts at 1
	Node       string    `json:"node"`    // ID of the machine that runs or ran it
}

// Of returns the Ref of an attempt's files. For a gang, those are the files of rank 0.
func Of(a *fsm.Attempt) Ref {
	return Ref{Token: a.Token, Experiment: a.Experiment, Attempt: a.Number, Node: a.Node}
}

// OfRank returns the Ref of the files on one machine of a gang.
func OfRank(a *fsm.Attempt, rank int) Ref {
	r := Of(a)
	r.Node = a.Parts()[rank].Node
	return r
}

// Records is the directory, among a run's files, that holds cvlab's own records of the run. A run
// cannot write there.
const Records = ".cvlab"

// TokenFile is the file in a run's directory that holds its program's token. It is neither shown
// nor copied.
const TokenFile = ".cvlab-token"

// Output is the path of what the run has printed.
const Output = Records + "/out.log"

// OutputTimes is the path of the file that records when the output was written. Listings omit it.
const OutputTimes = Records + "/out.times"

// Packages is the path of the list of Python packages with which the run started. Listings omit it.
const Packages = Records + "/packages.txt"

// PackagesGuessed is the heading of a list in Packages if the run's Python is not known.
const PackagesGuessed = "the first Python on the run's PATH; the run may have used another one"

// File is one file of a run.
type File struct {
	Path     string    `json:"path"` // slash-separated; in the run directory or Records
	Size     int64     `json:"size"` // in bytes
	Modified time.Time `json:"modified"`
	// Final reports whether the run has finished and the file is complete.
	Final bool `json:"final"`
	// Input marks a file that cvlab supplied and the job has not changed, so it is not a result.
	Input bool `json:"input,omitempty"`
}

// LooksSupplied reports whether a file is an input or, judging by its time, a copy of one, as in a
// job's backup of its code. It is a guess, for leaving such files out of charts and galleries.
func (f File) LooksSupplied() bool { return f.Input || fsm.IsCodeTime(f.Modified) }

// Link is a symbolic link inside a run, with the size and time of its target.
type Link struct {
	File
	Target string `json:"target"` // path in the run
	Dir    bool   `json:"dir,omitempty"`
}

// Page is a part of a run's file listing, sorted by path component with the output first. It may be
// short or even empty although more pages follow.
type Page struct {
	Files []File
	// Links has the symbolic links of this part that point to a file or directory of the run.
	Links []Link `json:",omitempty"`
	// Symlinks has the targets of all symbolic links of this part as the job wrote them, and Modes
	// the permissions of its files, by path.
	Symlinks map[string]string      `json:",omitempty"`
	Modes    map[string]fs.FileMode `json:",omitempty"`
	// Missing has the files of this part whose content no reachable machine has. Lost is set if
	// every machine has responded, so that waiting will not bring them back.
	Missing []File `json:",omitempty"`
	Lost    bool   `json:",omitempty"`
	// Environments lists the directories of Python environments that the job has built. Their files
	// are not results, and are left out.
	Environments []string `json:",omitempty"`
	// Omitted counts the entries that are not shown: links that leave the run, pipes, devices,
	// names that are not valid text, and paths that are too deep.
	Omitted int
	Next    string // cursor of the next page; empty after the last
	// Source is the ID of the machine that listed the files: the run's own, or one that has a copy.
	Source string
	// Outdated is set for a copy from before the run's end. CopiedAt is when the directory had these
	// files, and is zero if only logs were copied.
	Outdated bool      `json:",omitempty"`
	CopiedAt time.Time `json:",omitzero"`
}

// Reader is an open file of a run. Its size is fixed when it is opened, even if the file grows. If
// the file shrinks or is replaced, reading fails or ends early.
type Reader struct {
	File
	// Version changes whenever the file does.
	Version string
	Content
}

// Content provides the bytes of a Reader.
type Content interface {
	io.ReadSeekCloser
	io.ReaderAt
}

// Part specifies which bytes of a file to read.
type Part struct {
	From int64 // offset; negative counts from the end
	Most int   // maximum number of bytes to return
	// Wait blocks the read until there is data at From, the run has finished, or about 10 s have
	// passed.
	Wait bool
}

// Chunk is a part of a file that may grow.
type Chunk struct {
	Data []byte
	From int64 // offset of the first byte of Data
	Next int64 // offset after the last byte of Data
	Size int64 // current size of the file
	// Ended reports whether writing has finished, so that Size is final.
	Ended bool
	// Incomplete reports whether the end of the file may be missing, because it was read from a
	// copy and the machine with the complete file is unreachable.
	Incomplete bool
	// Gap locates the dropped middle of an output. Offsets after it change whenever it grows. It is
	// zero in a chunk that was read from a copy.
	Gap outlog.Gap
}

// Errors for missing files wrap fs.ErrNotExist.
var (
	// ErrNotRegular is wrapped by errors for a path at which a run has put something other than a
	// regular file.
	ErrNotRegular = message.Err("api.not_regular_file")
	// ErrLost is wrapped by errors for a file or a whole run that no machine has any more.
	ErrLost = errors.New("no machine has a copy")
	// ErrChanged is wrapped by errors for a file that was modified or replaced while it was read.
	ErrChanged = message.Err("api.file_changed")
)
