package runs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"strings"

	"github.com/deveronica/cvlab/fsm"
)

// These begin the names of the directories with what a run has written into its layers. The number
// of an attempt follows.
const (
	DatasetWrites     = "dataset-writes-"
	EnvironmentWrites = "environment-writes-"
)

// InDataset reports whether a path of a run stands for one that the job has written in a dataset.
func InDataset(name string) bool { return strings.HasPrefix(name, DatasetWrites) }

// LongLayerName returns the directory, below DatasetWrites, of a dataset that has the name of
// another input.
func LongLayerName(in fsm.Input) string {
	return fmt.Sprintf("%s-%s@%d", in.Dataset.Owner, in.Dataset.Name, in.Version)
}

// LayersFile is the file in a run's directory that holds its Layers. It lacks those that still
// exist, which snapshots describe instead. The job can forge it.
const LayersFile = InputsFile + "-layers"

// SourcesFile lists the shipped Python files that a run's programs have loaded, one on each line.
const SourcesFile = InputsFile + "-sources"

// ReadsFile lists the paths that a run's Python programs have used besides its inputs. See
// cvlab_hooks/reads.py.
const ReadsFile = InputsFile + "-reads"

// MaxLayers limits the size of LayersFile. It suffices for millions of deletions.
const MaxLayers = 256 << 20

// Layers tells the next attempt which of a run's files belong into which dataset, and what was
// deleted there. The keys identify the datasets in all attempts. It also has the deletions in the
// run's fsm.OwnData.
type Layers map[string]Layer

// Layer describes the changes to one dataset.
type Layer struct {
	// Kept is the directory of the run that has the written files.
	Kept string `json:"kept"`
	// Removed holds the deleted paths, as results of EscapePath.
	Removed map[string]bool `json:"removed,omitempty"`
	// Unsafe is set if the deletions must not be repeated, because the list is incomplete or some
	// of the files may have new names that are not kept.
	Unsafe bool `json:"unsafe,omitempty"`
}

// ParseLayers parses the content of a LayersFile. The result is empty if that is damaged.
func ParseLayers(data []byte) (all Layers) {
	if json.Unmarshal(data, &all) != nil || all == nil {
		return Layers{}
	}
	return all
}

// RemovedIn returns the deletions of the layer that a run keeps in a directory. It has none if they
// are unknown or Unsafe.
func RemovedIn(ctx context.Context, open func(context.Context, Ref, string) (*Reader, error), run Ref, kept string) (Layer, error) {
	file, err := open(ctx, run, LayersFile)
	if errors.Is(err, fs.ErrNotExist) {
		return Layer{}, nil
	} else if err != nil {
		return Layer{}, err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, MaxLayers))
	for _, layer := range ParseLayers(text) {
		if layer.Kept == kept && !layer.Unsafe {
			maps.DeleteFunc(layer.Removed, func(name string, _ bool) bool { return !fs.ValidPath(name) })
			return layer, err
		}
	}
	return Layer{}, err
}

// Equal reports whether two layers have the same description.
func (l Layer) Equal(other Layer) bool {
	return l.Kept == other.Kept && l.Unsafe == other.Unsafe && maps.Equal(l.Removed, other.Removed)
}

// Hides reports whether a path in the dataset is at or below a deleted one.
func (l Layer) Hides(name string) bool {
	for ; len(name) > 0 && name != "." && name != "/"; name = path.Dir(name) {
		if l.Removed[EscapePath(name)] {
			return true
		}
	}
	return l.Removed["."]
}
