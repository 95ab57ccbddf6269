// Package places keeps the record of where an attempt can write, apart from its run directory. The
// worker makes it before the launch, and reads it afterwards to account for the job's files. The
// archive reads it to find the results that are still in a layer.
package places

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
)

// Kind says what becomes of the files in a place.
type Kind string

// The kinds of places.
const (
	// Dataset is a layer whose files are results. The next attempt finds them in its own layer.
	Dataset Kind = "dataset"
	// Environment is a layer whose files are kept, except for those of packages.
	Environment Kind = "environment"
	// Machine is a directory whose files stay where they are, and are named.
	Machine Kind = "machine"
	// Temporary is a directory whose files are neither kept nor named.
	Temporary Kind = "temporary"
)

// Place is a directory that an attempt can write to.
type Place struct {
	Kind Kind `json:"kind"`
	// Path is where the job sees a layer, and where the machine has any other place.
	Path string `json:"path,omitempty"`

	// Layer is the directory of a layer, relative to the state directory. It is empty for a dataset
	// that could get none.
	Layer string `json:"layer,omitempty"`
	// Name identifies a layer in all attempts, and Kept is its path among the run's files.
	Name string `json:"name,omitempty"`
	Kept string `json:"kept,omitempty"`
	// Dataset is the full name of the dataset below the layer, and Tree is its content.
	Dataset string `json:"dataset,omitempty"`
	Tree    string `json:"tree,omitempty"`
	// Secrets are paths in the layer that must not become results, which others can read.
	Secrets []string `json:"secrets,omitempty"`
}

// Record lists the places of an attempt.
type Record struct {
	Places []Place `json:"places"`
	// Home is the job's home directory.
	Home string `json:"home"`
	// Made precedes all writes of the job, by the file system's clock.
	Made time.Time `json:"-"`
}

const recordFile = "places.json"

// Write stores the record in an attempt's state directory.
func (r Record) Write(state string) error { return writeJSON(filepath.Join(state, recordFile), r) }

// Read returns the record in a state directory. Attempts of earlier releases have none, and a
// power cut may take it.
func Read(state string) (r Record, found bool) {
	name := filepath.Join(state, recordFile)
	info, err := os.Stat(name)
	if err != nil || !readJSON(name, &r) {
		return Record{}, false
	}
	r.Made = info.ModTime()
	return r, true
}

func writeJSON(name string, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return atomicfile.WriteCached(name, data, 0o600)
}

func readJSON(name string, v any) bool {
	data, err := os.ReadFile(name)
	return err == nil && json.Unmarshal(data, v) == nil
}
