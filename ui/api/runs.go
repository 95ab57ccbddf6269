package api

import (
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// Checkpoint is one published checkpoint of an experiment. The files may be gone from their node since.
type Checkpoint struct {
	Attempt int       `json:"attempt"`
	Seq     uint64    `json:"seq"` // grows within the attempt
	Token   fsm.Token `json:"token"`
	Node    string    `json:"node"` // that wrote it
	NodeID  string    `json:"node_id"`
	Path    string    `json:"path"` // below the run directory
	Files   int       `json:"files"`
	Size    uint64    `json:"size"`   // bytes of all files
	Digest  string    `json:"digest"` // SHA-256, in hex, of the list of its files
	At      time.Time `json:"at"`
}

// CheckpointRef names a checkpoint that an attempt went on from.
type CheckpointRef struct {
	Attempt int       `json:"attempt"`
	Token   fsm.Token `json:"token"`
	Seq     uint64    `json:"seq"`
}

// CheckpointsAnswer is the answer to a question for checkpoints.
type CheckpointsAnswer struct {
	Checkpoints []Checkpoint `json:"checkpoints"`
}

// Limits of one question about files.
const (
	MaxFilePath = 4096 // as the kernel has it
)

// RunFile is one file that an attempt of an experiment has written.
type RunFile struct {
	Path       string    `json:"path"` // below the run directory, with slashes
	Size       int64     `json:"size"`
	ModifiedAt time.Time `json:"modified_at"`
	Attempt    int       `json:"attempt"`
	// Kind is checkpoint, metrics, config, log or other, as far as its name tells.
	Kind string `json:"kind"`
	// View is image, video, audio, html or table for a file that can be shown as such; else empty.
	View   string `json:"view"`
	Node   string `json:"node"` // that the run wrote it on
	NodeID string `json:"node_id"`
}

// RunFiles is one page of the files of an attempt.
type RunFiles struct {
	Files []RunFile `json:"files"`
	// Next is the cursor of the next page, empty on the last. A page may be short, or even empty, and others follow.
	Next string `json:"next"`
	// Passed counts links, pipes and devices on this page; they are not followed.
	Passed int `json:"passed"`
	// Source is the machine that has these files: the run's own, or one with a copy.
	Source string `json:"source"`
	// Copies is how many machines besides the run's own have a copy of all that it has written; while it runs, of what they were sent. Only the
	// first page says it, others have 0.
	Copies int `json:"copies"`
	// Note says in one sentence why there are no files; empty when there are.
	Note  string `json:"note"`
	Codes Codes  `json:"codes,omitzero"`
}

// FileSum is the checksum of a part of a file.
type FileSum struct {
	From   int64  `json:"from"`
	Size   int64  `json:"size"`   // bytes from there on
	SHA256 string `json:"sha256"` // hex
}

// MaxSum is how many bytes one question sums at most: a slow disk reads them in a few seconds.
const MaxSum = 256 << 20

// LogBlock is the size of the pieces, in bytes, whose lines LogLines counts.
const LogBlock = 64 << 10

// LogLines says where the lines of an output lie, so that a page can show any part of it without reading the rest.
type LogLines struct {
	Attempt int   `json:"attempt"` // 0: there is none yet
	From    int64 `json:"from"`    // as asked for
	// Next is how far it was looked through. Where it is less than Size, ask again from there.
	Next int64 `json:"next"`
	Size int64 `json:"size"` // of the output now, in bytes
	// Ended says that nothing more will be written.
	Ended bool `json:"ended"`
	// Lines are the newlines in each LogBlock bytes from From on; the last block may be unfinished.
	Lines []int `json:"lines"`
}

// LogFound are the lines in which something stands, as a terminal would show them: without colours, and of a progress bar only
// what is left of it.
type LogFound struct {
	From int64 `json:"from"`
	Next int64 `json:"next"`
	Size int64 `json:"size"`
	// Newlines are those between From and Next.
	Newlines int `json:"newlines"`
	// Count is how many lines were found. Lines are the first 10,000 of them, counted from 0 at From.
	Count int   `json:"count"`
	Lines []int `json:"lines"`
	// Epochs are those that begin at Lines, when epochs were asked for.
	Epochs []int `json:"epochs,omitempty"`
}

// MetricNote says what is wrong in a file of a run, or why it gave no curve.
type MetricNote struct {
	Text  string `json:"text"` // names the file and the line
	Line  int    `json:"line,omitempty"`
	Codes Codes  `json:"codes,omitzero"`
}

// Metrics are the series of one experiment's attempt.
type Metrics struct {
	Experiment uint64 `json:"experiment"`
	Attempt    int    `json:"attempt"`
	// Attempts are those whose curves were joined, the newest first; left out when it is one.
	Attempts []int          `json:"attempts,omitempty"`
	Series   []MetricSeries `json:"series"`
	// Notes tell what is wrong in the run's files, and why a table gave no curve.
	Notes []MetricNote `json:"notes,omitempty"`
	// Error says in one sentence why there are none; empty when there is no reason but that nothing was written.
	Error string `json:"error,omitempty"`
	Codes Codes  `json:"codes,omitzero"`
}

// MetricSeries is one series. Where more than Points values were written, each point stands for some that follow each other:
// Min and Max keep every peak.
type MetricSeries struct {
	Key   string `json:"key"`
	File  string `json:"file"`  // below the run directory
	Count uint64 `json:"count"` // of the values in the window's run, all of them
	// Last and LastStep are the newest value; Least and Most the extremes, with their steps. A series that has diverged has no extremes.
	Last      Number `json:"last"`
	LastStep  Number `json:"last_step"`
	Least     Number `json:"least"`
	LeastStep Number `json:"least_step"`
	Most      Number `json:"most"`
	MostStep  Number `json:"most_step"`
	FirstStep Number `json:"first_step"`
	// Diverged is the step from which on all values are NaN or infinite; left out while the last one is a number.
	Diverged *Number `json:"diverged,omitempty"`

	// Steps and Values are the points: the last step and value of each. Wall is in seconds since 1970, left out when the file
	// tells no time. Min, Max and Mean are left out when each point is one value.
	Steps  []Number `json:"steps,omitempty"`
	Values []Number `json:"values,omitempty"`
	Wall   []Number `json:"wall,omitempty"`
	Min    []Number `json:"min,omitempty"`
	Max    []Number `json:"max,omitempty"`
	Mean   []Number `json:"mean,omitempty"`
	// Smooth is the moving mean of all values up to each point, not only of those shown; left out when nobody asked for it.
	Smooth []Number `json:"smooth,omitempty"`
}

// Comparison is the answer for several experiments at once.
type Comparison struct {
	Runs []Metrics `json:"runs"`
}

// ImportRequest is the body of POST /api/import.
type ImportRequest struct {
	// Dir is an absolute path on the machine of the node that is asked: a logs directory of cvlab-kit, or one project of it.
	Dir string `json:"dir"`
	// Project takes the place of the projects in the tree; empty keeps them.
	Project string `json:"project,omitempty"`
	// DryRun only says what would be done.
	DryRun bool `json:"dry_run,omitempty"`
}

// What became of a run, or of a file that belongs to none.
const (
	ImportNew     = "imported"
	ImportKnown   = "known"        // it was imported before
	ImportWould   = "would import" // in a dry run
	ImportLeftOut = "left out"     // Message says why
)

// Imported is one line of the answer.
type Imported struct {
	State      string `json:"state"`
	Run        string `json:"run"` // its path in the tree, without .csv
	Project    string `json:"project"`
	Experiment uint64 `json:"experiment"` // 0 for none
	Outcome    string `json:"outcome"`    // completed, or the class of its failure
	Files      int    `json:"files"`
	Bytes      uint64 `json:"bytes"`
	Message    string `json:"message"`
	Codes      Codes  `json:"codes,omitzero"`
}
