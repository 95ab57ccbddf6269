package api

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/metricname"
)

// Checkpoint is one published checkpoint of an experiment. Its files may no longer exist on their
// node.
type Checkpoint struct {
	Attempt int       `json:"attempt"`
	Seq     uint64    `json:"seq"` // increases within the attempt
	Token   fsm.Token `json:"token"`
	Node    string    `json:"node"` // the node that wrote it
	NodeID  string    `json:"node_id"`
	Path    string    `json:"path"` // relative to the run directory
	Files   int       `json:"files"`
	Size    uint64    `json:"size"`   // total size of the files in bytes
	Digest  string    `json:"digest"` // hex SHA-256 of the list of its files
	At      time.Time `json:"at"`
}

// CheckpointRef identifies the checkpoint that an attempt resumed from.
type CheckpointRef struct {
	Attempt int       `json:"attempt"`
	Token   fsm.Token `json:"token"`
	Seq     uint64    `json:"seq"`
}

// CheckpointsAnswer lists the checkpoints of an experiment.
type CheckpointsAnswer struct {
	Checkpoints []Checkpoint `json:"checkpoints"`
}

// Limits for file requests.
const (
	MaxFilePath = 4096 // same as the kernel's limit
)

// RunFile is one file that an attempt of an experiment has written.
type RunFile struct {
	Path       string    `json:"path"` // slash-separated, relative to the run directory
	Size       int64     `json:"size"`
	ModifiedAt time.Time `json:"modified_at"`
	Attempt    int       `json:"attempt"`
	// Kind is checkpoint, metrics, config, log or other, inferred from the file name.
	Kind string `json:"kind"`
	// View is image, video, audio, html or table if the file can be displayed as such, and empty
	// otherwise.
	View string `json:"view"`
	// Input is set for shipped code and other files that cvlab supplied, while they are unchanged.
	Input bool `json:"input,omitempty"`
	// Auxiliary is set for inputs and Python's bytecode caches. Listings have them after the
	// results.
	Auxiliary bool   `json:"auxiliary,omitempty"`
	Node      string `json:"node"` // the node on which the run wrote it
	NodeID    string `json:"node_id"`
	// Link is set if the path is a symbolic link to another file of the run. It is the path of that
	// file, whose size, time and content the link has.
	Link string `json:"link,omitempty"`
}

// RunFiles is one page of the files of an attempt.
type RunFiles struct {
	Files []RunFile `json:"files"`
	// Next is the cursor of the next page, and is empty on the last page. A short or even empty
	// page may be followed by others.
	Next string `json:"next"`
	// DirLinks maps the symbolic links on this page that point to a directory of the run to the
	// path of that directory. Its files are listed once, and can be fetched through either path.
	DirLinks map[string]string `json:"dir_links,omitempty"`
	// Symlinks maps all symbolic links on this page to their targets, as the job wrote them.
	Symlinks map[string]string `json:"symlinks,omitempty"`
	// Environments lists the directories of Python environments that the job has built. Their files
	// are not results, and are left out.
	Environments []string `json:"environments,omitempty"`
	// Ranks is the number of machines of a multi-machine attempt, each of which has its own files.
	Ranks int `json:"ranks,omitempty"`
	// Passed counts the pipes, devices and links that leave the run on this page. They are not
	// followed.
	Passed int `json:"passed"`
	// Source is the machine that provides these files: the run's own, or one with a copy.
	Source string `json:"source"`
	// Copies is the number of other machines that have a copy of all the run's files or, while it
	// runs, of the files sent so far. It is set only on the first page, and is 0 on the others.
	Copies int `json:"copies"`
	// Missing lists the files of this page that no reachable machine has. They are not in Files.
	Missing []RunFile `json:"missing,omitempty"`
	// Lost is set if every machine has responded, so that waiting will not bring Missing back.
	Lost bool `json:"lost,omitempty"`
	// MissingNote says where the missing files were, and what to do.
	MissingNote string `json:"missing_note,omitempty"`
	// Conditions has ConditionOldFiles if the run's machine may have newer files than these.
	Conditions Conditions `json:"conditions,omitempty"`
	// Note explains in one sentence why there are no files. It is empty if there are files.
	Note  string `json:"note"`
	Codes Codes  `json:"codes,omitzero"`
	// Outside lists the places outside the run directory that attempts have written to, as
	// MACHINE:PATH. Only the checkpoints there are listed, once their attempt has ended.
	Outside []string `json:"outside,omitempty"`
	// OutsideGuessed lists the places that may have been written to, where cvlab could not watch.
	OutsideGuessed []string `json:"outside_guessed,omitempty"`
}

// FileSum is the checksum of a part of a file.
type FileSum struct {
	From   int64  `json:"from"`
	Size   int64  `json:"size"`   // number of bytes, starting at From
	SHA256 string `json:"sha256"` // hex
}

// MaxSum is the maximum number of bytes that one request can checksum. A slow disk reads that much
// in a few seconds.
const MaxSum = 256 << 20

// LogBlock is the size in bytes of the blocks whose lines LogLines counts.
const LogBlock = 64 << 10

// LogLines is a line index of an output, which lets the web UI show any part without reading the
// rest.
type LogLines struct {
	Attempt int   `json:"attempt"` // 0 if there is no attempt yet
	From    int64 `json:"from"`    // as requested
	// Next is the offset at which the scan stopped. If it is less than Size, repeat the request
	// from there.
	Next int64 `json:"next"`
	Size int64 `json:"size"` // current size of the output in bytes
	// Ended reports whether the output is complete.
	Ended bool `json:"ended"`
	// Lines holds the number of newlines in each block of LogBlock bytes, starting at From. The
	// last block may be partial.
	Lines []int `json:"lines"`
}

// LogFound lists the lines that match a search. Lines are matched as a terminal would show them:
// without color codes, and with only the final state of a progress bar.
type LogFound struct {
	From int64 `json:"from"`
	Next int64 `json:"next"`
	Size int64 `json:"size"`
	// Newlines is the number of newlines between From and Next.
	Newlines int `json:"newlines"`
	// Count is the number of matching lines. Lines holds the first 10,000 of them, numbered from 0
	// at From.
	Count int   `json:"count"`
	Lines []int `json:"lines"`
	// Epochs holds the epochs that start at Lines, if epochs were requested.
	Epochs []int `json:"epochs,omitempty"`
}

// MetricNote describes a problem in a run's file, or why the file produced no curve.
type MetricNote struct {
	Text  string `json:"text"` // names the file and the line
	Line  int    `json:"line,omitempty"`
	Codes Codes  `json:"codes,omitzero"`
}

// Metrics holds the series of one attempt of an experiment.
type Metrics struct {
	Experiment uint64 `json:"experiment"`
	Attempt    int    `json:"attempt"`
	// Attempts lists the attempts whose curves were joined, newest first. It is omitted if there is
	// only one.
	Attempts []int          `json:"attempts,omitempty"`
	Series   []MetricSeries `json:"series"`
	// Notes describes problems in the run's files, and why a table produced no curve.
	Notes []MetricNote `json:"notes,omitempty"`
	// Error explains in one sentence why there are no series. It is empty if the run simply wrote
	// none.
	Error string `json:"error,omitempty"`
	Codes Codes  `json:"codes,omitzero"`
}

// MetricSeries is one series. If more than Points values were written, each point aggregates
// consecutive values, and Min and Max preserve every peak.
type MetricSeries struct {
	Key   string `json:"key"`
	File  string `json:"file"`  // relative to the run directory
	Count uint64 `json:"count"` // all values of the run, not only the window
	// Training is the number of its training, from 1, if the run has several and none was selected.
	// Key then begins with that number, as in #2/val_acc.
	Training int `json:"training,omitempty"`
	// Gaps is how many of those values are NaN because nothing was measured at their step.
	Gaps uint64 `json:"gaps,omitempty"`
	// Name is the run's own name for the series, if it was requested under another Key.
	Name string `json:"name,omitempty"`
	// Split is train, validation or test. It is omitted if it is unknown.
	Split fsm.Split `json:"split,omitempty"`
	// InEpochs reports that its steps count epochs, and are fractional within an epoch.
	InEpochs bool `json:"in_epochs,omitempty"`
	// BestSoFar reports that it is the running maximum or minimum of another series. It is set only
	// if all series are requested without points.
	BestSoFar bool `json:"best_so_far,omitempty"`
	// Partial reports that it seems to repeat only the last attempt's part of another series.
	Partial bool `json:"partial,omitempty"`
	// Last and LastStep describe the newest value that is not a gap. Least and Most are the
	// extremes, with their steps. A series that has diverged has no extremes.
	Last      Number `json:"last"`
	LastStep  Number `json:"last_step"`
	Least     Number `json:"least"`
	LeastStep Number `json:"least_step"`
	Most      Number `json:"most"`
	MostStep  Number `json:"most_step"`
	FirstStep Number `json:"first_step"`
	// Diverged is the step from which all values are NaN or infinite. It is omitted while the last
	// value is finite or a gap.
	Diverged *Number `json:"diverged,omitempty"`

	// Steps and Values hold the last step and value of each point. Wall is Unix time in seconds,
	// and is omitted if the file has no timestamps. Min, Max and Mean are omitted if each point is
	// a single value.
	Steps  []Number `json:"steps,omitempty"`
	Values []Number `json:"values,omitempty"`
	Wall   []Number `json:"wall,omitempty"`
	Min    []Number `json:"min,omitempty"`
	Max    []Number `json:"max,omitempty"`
	Mean   []Number `json:"mean,omitempty"`
	// Smooth is the moving average of all values up to each point, not only of those returned. It
	// is omitted unless requested.
	Smooth []Number `json:"smooth,omitempty"`
}

// Comparison is the metrics response for multiple experiments.
type Comparison struct {
	Runs []Metrics `json:"runs"`
}

// ImportRequest is the body of POST /api/import.
type ImportRequest struct {
	// Dir is an absolute path on the contacted node's machine: an export or a part of one, a
	// cvlab-kit logs directory, one project in it, or a directory with W&B runs.
	Dir string `json:"dir"`
	// Project overrides the project names in the tree. If it is empty, they are preserved.
	Project string `json:"project,omitempty"`
	// DryRun only reports what would be imported.
	DryRun bool `json:"dry_run,omitempty"`
}

// Import results for a run, or for a file that belongs to no run.
const (
	ImportNew     = "imported"
	ImportKnown   = "known"        // already imported
	ImportWould   = "would import" // in a dry run
	ImportLeftOut = "left out"     // Message has the reason
)

// Imported is one line of the import response.
type Imported struct {
	State      string `json:"state"`
	Run        string `json:"run"` // its path in the tree, without .csv
	Project    string `json:"project"`
	Experiment uint64 `json:"experiment"` // 0 if none
	Outcome    string `json:"outcome"`    // completed, or the class of its failure
	Files      int    `json:"files"`
	Bytes      uint64 `json:"bytes"`
	Message    string `json:"message"`
	// Warning names what an imported run lacks.
	Warning string `json:"warning,omitempty"`
	Codes   Codes  `json:"codes,omitzero"`
}

// OwnMetrics returns Metrics without those that belong to one of several trainings.
func (e *Experiment) OwnMetrics() map[string]Value {
	own := maps.Clone(e.Metrics)
	maps.DeleteFunc(own, func(_ string, v Value) bool { return v.AliasOf != "" })
	return own
}

// Metric returns the metric that a name refers to, as fsm.Results.Find does, or else that of one of
// several trainings.
func (e *Experiment) Metric(name string) (Value, bool) {
	own := metricname.Match(name, slices.Collect(maps.Keys(e.OwnMetrics())))
	v, has := e.Metrics[cmp.Or(own, name)]
	return v, has
}
