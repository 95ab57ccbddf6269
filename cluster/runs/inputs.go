package runs

import (
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// InputsFile is the file in a run's directory that holds its Inputs, as compressed JSON. It is
// written before the launch, and replaced when the inputs are removed. The job can change it, so
// readers must not trust it. The worker's other notes about the start have names that begin with
// it.
const InputsFile = ".cvlab-inputs"

// maxInputs is the maximum number of bytes of JSON that are read from a manifest.
const maxInputs = 64 << 20

// Inputs is the manifest of the files that an attempt started with. A nil *Inputs stands for an
// attempt of a release that wrote no manifest, and marked supplied files with fsm.CodeTime.
type Inputs struct {
	Files map[string]Input `json:"files,omitempty"` // by the result of EscapePath
	// Dirs lists the supplied directories, parents first.
	Dirs []string `json:"dirs,omitempty"`
	// Checkpoint is the path of the file or directory at CVLAB_RESUME_FROM.
	Checkpoint string `json:"checkpoint,omitempty"`
	// Git is the partial repository that came with the code. Git rewrites it even for queries, so
	// all of it counts as supplied.
	Git string `json:"git,omitempty"`
	// Gone lists the supplied files that earlier attempts deleted or replaced. Once Cleaned is set,
	// it is the result of Deleted, and the absence of any other file means nothing.
	Gone    []string `json:"gone,omitempty"`
	Cleaned bool     `json:"cleaned,omitempty"`
	// Rebuilt lists the supplied links that have been replaced with directories. Until Cleaned is set,
	// it has only those of earlier attempts.
	Rebuilt []string `json:"rebuilt,omitempty"`
}

// Origin says where an input came from.
type Origin string

// The origins of inputs.
const (
	FromSubmission Origin = "submission" // shipped code, or files of another experiment
	FromCheckpoint Origin = "checkpoint" // the copy at CVLAB_RESUME_FROM
	FromAttempt    Origin = "attempt"    // the previous attempt
	FromRankZero   Origin = "rank0"      // rank 0 of the previous attempt, on another rank
)

// Input describes a file or symbolic link as an attempt received it.
type Input struct {
	Origin   Origin    `json:"origin"`
	Link     bool      `json:"link,omitempty"`
	Size     int64     `json:"size"`
	Modified time.Time `json:"modified"`
	// Inode and Changed, the change time in nanoseconds, are set for supplied files. Unlike the
	// modification time, a job cannot preserve them.
	Inode   uint64 `json:"inode,omitempty"`
	Changed int64  `json:"changed,omitempty"`
	// Target is set for a supplied link, so that it is noticed if the job points it elsewhere.
	Target string `json:"target,omitempty"`
	// Head and Tail are checksums of the first and the last bytes of a metrics file.
	Head uint32 `json:"head,omitempty"`
	Tail uint32 `json:"tail,omitempty"`
	// Series summarizes the values of a small metrics file, by name.
	Series map[string]Prefix `json:"series,omitempty"`
}

// Prefix identifies the first values of a series by their number and a checksum.
type Prefix struct {
	Values int    `json:"values"`
	Sum    uint32 `json:"sum"`
}

// NewInput describes a file in its current version.
func NewInput(origin Origin, info fs.FileInfo) Input {
	f := Input{Origin: origin, Link: info.Mode()&fs.ModeSymlink != 0, Size: info.Size(), Modified: info.ModTime().UTC()}
	if f.Supplied() {
		f.Inode, f.Changed = Identity(info)
	}
	return f
}

// Supplied reports whether the file is a copy of something that is stored outside the run's files.
func (f Input) Supplied() bool { return f.Origin == FromSubmission || f.Origin == FromCheckpoint }

// Unchanged reports whether the file still has the size and modification time that it came with.
func (f Input) Unchanged(size int64, modified time.Time) bool {
	return f.Size == size && f.Modified.Equal(modified)
}

// ReadInputs parses the content of an InputsFile.
func ReadInputs(r io.Reader) (*Inputs, error) {
	var in Inputs
	text, err := gzip.NewReader(r)
	if err == nil {
		err = json.NewDecoder(io.LimitReader(text, maxInputs)).Decode(&in)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", InputsFile, err)
	}
	return &in, nil
}

// Write writes the content of an InputsFile.
func (in *Inputs) Write(w io.Writer) error {
	text := gzip.NewWriter(w)
	return errors.Join(json.NewEncoder(text).Encode(in), text.Close())
}

// Supplied reports whether a file is shipped code, a file of another experiment or part of the
// checkpoint copy, and the job has not changed it. A nil manifest uses only info.ModTime.
func (in *Inputs) Supplied(path string, info fs.FileInfo) bool {
	if in == nil {
		return fsm.IsCodeTime(info.ModTime())
	}
	if in.Git != "" && strings.HasPrefix(path, in.Git+"/") {
		return true
	}
	f := in.Files[path]
	if !f.Supplied() || !f.Unchanged(info.Size(), info.ModTime()) {
		return false
	}
	inode, changed := Identity(info)
	return f.Inode == inode && f.Changed == changed
}

// Inherited reports whether the attempt received this version of a file from the previous attempt.
func (in *Inputs) Inherited(path string, size int64, modified time.Time) bool {
	return in != nil && in.Files[path].Origin == FromAttempt && in.Files[path].Unchanged(size, modified)
}

// Deleted returns the sorted paths of the submission's files, links and directories that this
// attempt or an earlier one has deleted, or replaced with another link. readlink returns "" for
// anything but a link. If the functions answer from a listing, read the manifest after making it:
// otherwise the removal of the inputs at the attempt's end may be taken for the job's.
func (in *Inputs) Deleted(exists func(path string) bool, readlink func(path string) string) []string {
	if in == nil {
		return nil
	}
	if in.Cleaned {
		return slices.Clone(in.Gone)
	}
	paths := slices.Concat(in.Gone, in.Dirs)
	for name, f := range in.Files {
		if f.Origin == FromSubmission && (!f.Link || (f.Target != "" && f.Target != readlink(name))) {
			paths = append(paths, name)
		}
	}
	paths = slices.DeleteFunc(paths, func(name string) bool { return exists(name) && readlink(name) == "" })
	slices.Sort(paths)
	return slices.Compact(paths)
}

// Concerns reports whether a change at a path can change the result of Deleted.
func (in *Inputs) Concerns(path string) bool {
	if in == nil {
		return false
	}
	prefix := path + "/"
	below := func(name string) bool { return name == path || strings.HasPrefix(name, prefix) }
	return in.Files[path].Supplied() || slices.Contains(in.Dirs, path) || slices.ContainsFunc(in.Gone, below)
}

// Bookkeeping reports whether a path in a run is one of cvlab's own files. They are never part of a
// save, and no attempt inherits them.
func Bookkeeping(name string) bool {
	return strings.HasPrefix(name, Records) || strings.HasPrefix(name, "code/"+Records+"/") ||
		name == "system.jsonl" || IsAnnouncement(name)
}

// Announcement starts the name of a file that declares a checkpoint complete. The rest of the name
// is a result of crypto/rand.Text.
const Announcement = ".done-"

// IsAnnouncement tells such a file from a job's own marker, such as .done-stage1.
func IsAnnouncement(name string) bool {
	random, found := strings.CutPrefix(path.Base(name), Announcement)
	return found && len(random) >= 26 && strings.Trim(random, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567") == ""
}

// FactsFile is the file in a run's directory in which the Python hooks report what they observe.
const FactsFile = InputsFile + "-facts"

// ProcessesFile is the file in a run's directory in which each Python program records its start,
// where its output goes, and its end.
// The supervisor adds the exits of all programs.
const ProcessesFile = InputsFile + "-processes"

// SavesFile is the file in a run's directory in which the Python hooks record how far the output
// and the metrics files had come at each save. ClockFile is where the node records when it saw the
// rows of files without timestamps. Package history describes both.
const (
	SavesFile = InputsFile + "-saves"
	ClockFile = InputsFile + "-clock"
)
