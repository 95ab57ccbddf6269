package api

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// ExportFormat is the version of ExportedRun and of the directory that it describes.
const ExportFormat = 1

// Names in the directory of an exported run.
const (
	ExportRecord   = "run.json" // an ExportedRun
	ExportConfig   = "config.yaml"
	ExportCommand  = "command.sh"
	ExportScript   = "script.sh"
	ExportPackages = "packages.txt"
	ExportMetrics  = "metrics.csv"
	ExportCodeList = "code.json" // a CodeSnapshot
	ExportCode     = "code"
	// ExportProblems is a text that names what could not be exported.
	ExportProblems = "MISSING.txt"
	// ExportLog and ExportFiles are in the directory of each ExportedPart.
	ExportLog   = "log.txt"
	ExportFiles = "files"
	// ExportProcesses is there too if it is needed to tell the run's trainings apart.
	ExportProcesses = "processes.jsonl"
	// ExportManifest is the Manifest of a part. Exports of earlier releases have none.
	ExportManifest = "files.json"
)

// ExportedRun is the record of a run in an export.
type ExportedRun struct {
	Format int `json:"cvlab_export"`
	// Key identifies the run in every cluster, and is the name of its directory.
	Key        string    `json:"key"`
	ExportedAt time.Time `json:"exported_at"`
	Run        Detail    `json:"run"`
	// Script is the job script that the command names, if any.
	Script string `json:"script,omitempty"`
	// Variables are those of the submitter's terminal that the sources read.
	Variables map[string]string `json:"variables,omitempty"`
	Results   *fsm.Results      `json:"results,omitempty"`
	Project   ExportedProject   `json:"project"`
	// Parts lists the attempts that have files, oldest first, once for each of their machines.
	Parts []ExportedPart `json:"parts"`
}

// ExportedProject holds the settings of a run's project at the time of the export.
type ExportedProject struct {
	Metric  string   `json:"metric,omitempty"`
	Goal    fsm.Goal `json:"goal,omitempty"`
	Notes   string   `json:"notes,omitempty"`
	Rules   []string `json:"rules,omitempty"`
	Private bool     `json:"private,omitempty"`
	Readers []string `json:"readers,omitempty"`
	// Own is the goal and the rules that the run's owner had set for her own runs.
	Own *fsm.Scoring `json:"own,omitempty"`
}

// ExportedPart locates the log and the files of one attempt on one machine.
type ExportedPart struct {
	Attempt int `json:"attempt"`
	Rank    int `json:"rank"`
	// Dir is relative to the run's directory. It is "." for rank 0 of the last attempt.
	Dir string `json:"dir"`
}

// Path returns where a file of the part is in the run's directory.
func (p ExportedPart) Path(file string) string {
	if file == ".cvlab/out.log" {
		return path.Join(p.Dir, ExportLog)
	}
	// Older versions of lost files are listed in .cvlab too, which a run directory cannot have.
	if rest, ok := strings.CutPrefix(file, ".cvlab/"); ok {
		return path.Join(p.Dir, rest)
	}
	return path.Join(p.Dir, ExportFiles, file)
}

// Manifest describes the files of a part, by their escaped paths in its directory. It has what the
// file system of an export may be unable to store. The entry ExportCode stands for all code, and
// "." for whatever has no entry.
type Manifest map[string]ExportedFile

// ExportedFile is an entry of a Manifest.
type ExportedFile struct {
	Mode fs.FileMode `json:"mode,omitempty"` // permissions in the run; 0 if unknown
	Link string      `json:"link,omitempty"` // the target of a symbolic link
	// Shared is set if every reader of the project may see it as it was exported.
	Shared bool `json:"shared,omitempty"`
}

// PrivateMode returns the permissions that the file has in an export.
func (f ExportedFile) PrivateMode() fs.FileMode { return 0o600 | f.Mode&0o100 }

// The reasons with which the lines of ExportProblems start.
const (
	ExportUnavailable = "unavailable" // a later export may get it
	ExportLost        = "lost"
	ExportWithheld    = "withheld"   // only its owner and administrators may read it
	ExportUnstorable  = "unstorable" // the destination refuses its name or size
	ExportLink        = "link"       // a symbolic link that only the Manifest has
)

// PartialPrefix starts the names of files whose download is incomplete.
const PartialPrefix = ".cvlab-part-"

// ExportOrigin starts the origin of an experiment that was imported from an export.
const ExportOrigin = "export:"

// RestoredOrigin replaces ExportOrigin for a second experiment of the same run.
const RestoredOrigin = "restored:"

// FromExport reports whether an experiment was made or finished by importing an export.
func FromExport(e *fsm.Experiment) bool {
	return strings.HasPrefix(e.Origin, ExportOrigin) || strings.HasPrefix(e.Origin, RestoredOrigin) || e.ImportedAttempt > 0
}

// ExportKey returns the name of an experiment in exports: its ID, its date and a hash of its time.
// An imported experiment retains the name that it had.
func ExportKey(e *fsm.Experiment) string {
	if key, imported := strings.CutPrefix(e.Origin, ExportOrigin); imported {
		return key
	}
	sum := sha256.Sum256(strconv.AppendInt(nil, e.CreatedAt.UnixNano(), 10))
	return fmt.Sprintf("%d-%s-%x", e.ID, e.CreatedAt.UTC().Format("20060102"), sum[:3])
}
