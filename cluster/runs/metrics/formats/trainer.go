package formats

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
)

// TrainerState is the file in which Hugging Face's Trainer saves all that it has logged, including
// what it logged before it resumed.
const TrainerState = "trainer_state.json"

// TrainerOf returns the output directory of the Trainer whose state a file is, or "". The state may
// be in that directory, in a checkpoint there, or where cvlab_hooks/trainerlog.py completes it.
func TrainerOf(file string) string {
	if path.Base(file) != TrainerState {
		return ""
	}
	dir := path.Dir(strings.TrimPrefix(file, "trainer-history/"))
	if inCheckpoint(file) {
		return path.Dir(dir)
	}
	return dir
}

func inCheckpoint(file string) bool {
	return strings.Contains(path.Base(path.Dir(file)), "checkpoint-")
}

// newestStates returns the newest state of each Trainer. If any has checkpoints, a state far from
// them is a copy, as in a directory "best".
func newestStates(states []runs.File) (found []string) {
	newest := map[string]runs.File{}
	hasCheckpoints := map[string]bool{}
	for _, f := range states {
		trainer := TrainerOf(f.Path)
		if !f.Modified.Before(newest[trainer].Modified) {
			newest[trainer] = f
		}
		if inCheckpoint(f.Path) {
			hasCheckpoints[trainer] = true
		}
	}
	for _, trainer := range slices.Sorted(maps.Keys(newest)) {
		if hasCheckpoints[trainer] || len(hasCheckpoints) == 0 {
			found = append(found, newest[trainer].Path)
		}
	}
	return found
}
