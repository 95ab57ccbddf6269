package outputs

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/executor/lib/workdir"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

// Written is what an attempt and those before it have written outside their run directories, on one
// machine. The user can forge it, so its files are read only with the user's permissions.
type Written struct {
	Files []string `json:"files,omitempty"`
	// Complete is set if Files has all that are not on a file server.
	Complete bool `json:"complete,omitempty"`
	// Saves has the modification times of the checkpoints among them.
	Saves map[string]time.Time `json:"saves,omitempty"`
}

const (
	writtenFile = runs.InputsFile + "-outside"
	maxWritten  = 10_000   // files
	maxRecord   = 64 << 20 // bytes
)

// WrittenBefore returns what the attempts before a have written. It is empty and not Complete if
// the last one ran elsewhere.
func WrittenBefore(n *hook.Node, a *fsm.Attempt) (w Written) {
	for _, old := range slices.Backward(slices.Collect(n.Replica.View().Lineage(a.Experiment))) {
		if old.Number < a.Number && !old.StartedAt.IsZero() {
			readRecord(filepath.Join(n.Dirs.RunDir(old.Experiment, old.Number), writtenFile), &w)
			return w
		}
	}
	return Written{Complete: true}
}

func (w Written) store(runDir string) error {
	if len(w.Files) > maxWritten {
		w.Files = w.Files[:maxWritten]
		w.Complete = false
	}
	staged := filepath.Join(workdir.State(runDir), writtenFile)
	if err := writeRecord(staged, w); err != nil {
		return err
	}
	return os.Rename(staged, filepath.Join(runDir, writtenFile))
}

func readRecord(name string, v any) {
	if data, err := fsutil.ReadHead(name, unix.O_NOFOLLOW, maxRecord); err == nil {
		_ = json.Unmarshal(data, v) // a damaged record says less
	}
}

func writeRecord(name string, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return atomicfile.WriteCached(name, data, 0o644)
}

// hookLine has the fields of runs.ProcessesFile that tell a save from a download.
type hookLine struct {
	// Outside is a file that a Python program writes. Late is set if it has trained before.
	Outside string `json:"outside"`
	Late    bool   `json:"late"`
	Fetched bool   `json:"fetched"`
	// The Unix times of its first printed score and of its first optimizer step.
	ScoredAt  float64 `json:"scored_at"`
	SteppedAt float64 `json:"stepped_at"`
}

// observed is what the supervisor and the Python hooks have seen of an attempt.
type observed struct {
	// writes has the zero Write for a file whose version is unknown.
	writes map[string]places.Write
	// isFinal is set if the supervisor has seen the end, and isComplete if also every file.
	isFinal, isComplete bool
	byHooks             map[string]hookLine
	// trained is the first sign of a training, and stepped the first step, if there was any.
	trained, stepped time.Time
}

func (h *Hook) observe(a *fsm.Attempt) observed {
	dir := h.Dirs.RunDir(a.Experiment, a.Number)
	seen := places.ReadSeen(workdir.State(dir))
	o := observed{writes: map[string]places.Write{}, isFinal: seen.Final, byHooks: map[string]hookLine{}}
	o.isComplete = seen.Final && !seen.Partial && !seen.Cut
	maps.Copy(o.writes, seen.Writes)
	if len(o.writes) == 0 && !seen.Partial {
		return o
	}
	_, spec := h.Replica.SpecOf(a.Token)
	usesHooks := seen.Partial && spec != nil && spec.Image == "" // a container has other paths
	lines, _ := fsutil.ReadHead(filepath.Join(dir, runs.ProcessesFile), unix.O_NOFOLLOW, maxRecord)
	for text := range bytes.Lines(lines) {
		var line hookLine
		isRelevant := bytes.Contains(text, []byte(`"outside":`)) || bytes.Contains(text, []byte(`ed_at":`))
		if !isRelevant || json.Unmarshal(text, &line) != nil {
			continue
		}
		if at := max(line.ScoredAt, line.SteppedAt); at > 0 && o.trained.IsZero() {
			o.trained = time.UnixMicro(int64(at * 1e6))
		}
		if line.SteppedAt > 0 && o.stepped.IsZero() {
			o.stepped = time.UnixMicro(int64(line.SteppedAt * 1e6))
		}
		if !filepath.IsAbs(line.Outside) || len(o.byHooks) >= maxWritten {
			continue
		}
		name := filepath.Clean(line.Outside)
		o.byHooks[name] = line
		if _, isSeen := o.writes[name]; usesHooks && !isSeen {
			o.writes[name] = places.Write{}
		}
	}
	return o
}

// WrittenOutside returns the files that an attempt was seen to write outside its run directory, or
// directories that contain them.
func (h *Hook) WrittenOutside(a *fsm.Attempt) []string {
	seen := places.ReadSeen(workdir.State(h.Dirs.RunDir(a.Experiment, a.Number)))
	if !seen.Partial {
		return seen.Paths
	}
	return slices.AppendSeq(seen.Paths, maps.Keys(h.observe(a).writes))
}

// isSave reports whether a file is a checkpoint of the training, and no download or cache. began is
// the start of the attempt.
func (o observed) isSave(f *outsideFile, began time.Time) bool {
	mayBe, isNamed := saves.AmongData(f.path)
	switch line := o.byHooks[f.path]; {
	case !mayBe, line.Fetched:
		return false
	case line.Late, !o.trained.IsZero() && f.changed.After(o.trained):
		return true
	}
	// A program may save before it prints its score, or not be Python. wget keeps the server's time.
	return isNamed && o.stepped.IsZero() && !f.modified.Before(began)
}

// rivalPrefix begins the names of the notes in a state directory, in which the attempts that have
// ended meanwhile list their checkpoints.
const rivalPrefix = "rival-"

// rivals returns the other attempts that run on this machine.
func (h *Hook) rivals(a *fsm.Attempt) []*fsm.Attempt {
	all := slices.Collect(h.Replica.View().Open(h.Replica.ID()))
	return slices.DeleteFunc(all, func(other *fsm.Attempt) bool { return other.Experiment == a.Experiment })
}

// compareWithRivals marks the files that another attempt has written since began, and tells the
// running ones of them.
func (h *Hook) compareWithRivals(a *fsm.Attempt, files []*outsideFile, began time.Time) {
	mark := func(writes map[string]places.Write) {
		for _, f := range files {
			w, found := writes[f.path]
			f.isShared = f.isShared || (found && (w.At == 0 || w.At >= began.UnixNano()))
		}
	}
	own := map[string]places.Write{}
	for _, f := range files {
		own[f.path] = f.write
	}
	for _, other := range h.rivals(a) {
		mark(h.observe(other).writes)
		state := workdir.State(h.Dirs.RunDir(other.Experiment, other.Number))
		_ = writeRecord(filepath.Join(state, rivalPrefix+a.Token.String()), own) // it may have ended
	}
	// The notes come last, because an attempt leaves its own before its records are removed.
	state := workdir.State(h.Dirs.RunDir(a.Experiment, a.Number))
	notes, _ := filepath.Glob(filepath.Join(state, rivalPrefix+"*")) // the pattern is valid
	for _, name := range notes {
		var writes map[string]places.Write
		readRecord(name, &writes)
		mark(writes)
	}
}
