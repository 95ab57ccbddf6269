// Package resume decides how a later attempt continues a training, and whether it has. It works
// from the facts that the Python hooks report; see "Resuming" in node/worker/DESIGN.md.
package resume

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/fsm/spec"
)

// Fact is one line of runs.FactsFile. The job can write anything there, so facts only ever affect
// its own experiment.
type Fact struct {
	Kind string `json:"kind"`
	// Earlier is set on the facts that the node has carried over from earlier attempts.
	Earlier bool `json:"earlier,omitempty"`
	Rank    int  `json:"rank"`
	// Program identifies a command in all attempts, and PID one of its processes.
	Program string `json:"program,omitempty"`
	PID     int    `json:"pid,omitempty"`

	// Name is that of an option or a framework. Given is set if the command already sets the
	// option, or passes a checkpoint to the framework.
	Name  string `json:"name,omitempty"`
	Given bool   `json:"given,omitempty"`
	// Flag is set if the option takes no value, and Accepted if it is known to mean resuming. Start
	// names another option that sets the first epoch.
	Flag     bool   `json:"flag,omitempty"`
	Accepted bool   `json:"accepted,omitempty"`
	Start    string `json:"start,omitempty"`
	// Done is a framework's position, and Total the number of its epochs or steps.
	Done  int `json:"done,omitempty"`
	Total int `json:"total,omitempty"`

	// Origin says where an optimizer's state is from, and is empty if it has none. Source is equal
	// for optimizers that have loaded the same state, and begins with the digest of an own file.
	Origin string `json:"origin,omitempty"`
	Source string `json:"source,omitempty"`
	// Later is set for an optimizer that was created after another one's first step.
	Later bool `json:"later,omitempty"`
	// Loaded has the digests of the files of this experiment that were loaded before a step.
	Loaded []string `json:"loaded,omitempty"`
	// World is the number of ranks in a step's process group, or 0. Planned is set if the rank has
	// applied the addition.
	World   int  `json:"world,omitempty"`
	Planned bool `json:"planned,omitempty"`

	// Digest and Size identify the content of a saved file. Optimizer and Weights say what it
	// contains; for a step, Weights says that a file of this experiment was loaded before it.
	Digest    string `json:"digest,omitempty"`
	Size      int64  `json:"size,omitempty"`
	Optimizer bool   `json:"optimizer,omitempty"`
	Weights   bool   `json:"weights,omitempty"`
	// Target is a checksum of the path that a save was written to, or 0 if that is unknown.
	Target uint32 `json:"target,omitempty"`
	// At is the time of a save, in Unix seconds. Span is equal for the saves that follow the same
	// number of steps in the same attempt. Release b8f37b99 reported neither.
	At   float64 `json:"at,omitempty"`
	Span string  `json:"span,omitempty"`
	// Stateless is set if an optimizer keeps no running averages, like plain SGD or an empty shard.
	Stateless bool `json:"stateless,omitempty"`
	// Counters are the integers in a saved file, such as its epoch. For a step, they are those of
	// the files of this experiment that were loaded before it.
	Counters map[string]int64 `json:"counters,omitempty"`
	// Present is set on a carried save if this attempt started with its file.
	Present bool `json:"present,omitempty"`

	// Dir is a directory outside the run directory to which the program has saved.
	Dir string `json:"dir,omitempty"`

	// Modified identifies the version of the file Name that was copied before Attempt.
	Modified time.Time `json:"modified,omitzero"`
	Attempt  int       `json:"attempt,omitempty"`
	Evidence Evidence  `json:"evidence,omitempty"`

	// Values are all the parameters that Program has parsed so far.
	Values []spec.Parameter `json:"values,omitempty"`
}

// The kinds of Fact.
const (
	kindOption    = "option"    // the program's parser has a resume option
	kindFramework = "framework" // a framework has started to train
	kindApplied   = "applied"   // a process has applied the addition
	kindRestored  = "restored"  // an optimizer has loaded its state
	kindStep      = "step"      // an optimizer of rank 0 takes its first step
	kindRank      = "rank"      // a rank of a process group takes its first step
	kindEpoch     = "epoch"     // a framework has begun an epoch
	kindProgress  = "progress"  // a framework has taken some of its steps
	kindSaved     = "saved"     // torch.save has written a checkpoint
	kindBest      = "best"      // a framework ranks the file Name first
	kindOutput    = "output"    // a checkpoint was saved outside the run directory
	kindBackup    = "backup"    // the node has copied such a checkpoint

	kindParameters = "parameters" // argparse or Hydra has produced values
)

// The values of Fact.Origin.
const (
	originOwn     = "own"     // a file that this experiment has saved
	originForeign = "foreign" // any other file of PyTorch
)

// Limits on what is kept of a file of facts. Beyond them, the oldest saves and the newest other
// facts are dropped.
const (
	maxSaves  = 10_000
	maxOthers = 1000
	maxLine   = 16 << 10
	// maxRead is how many bytes one call of Read consumes, which is some 400,000 saves.
	maxRead = 64 << 20
)

// Facts holds the facts of one attempt. The zero value has none.
type Facts struct {
	saves, others []Fact
	parameters    []Fact
	epoch, best   Fact
	progress      Fact
	offset        int64
}

// Read adds the complete lines that follow those of the previous call.
func (f *Facts) Read(file io.ReaderAt, size int64) {
	size = min(size, f.offset+maxRead)
	lines := bufio.NewReaderSize(io.NewSectionReader(file, f.offset, max(0, size-f.offset)), maxLine)
	for {
		line, err := lines.ReadSlice('\n')
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return // the rest is still being written, or is read at the next call
		}
		f.offset += int64(len(line))
		var fact Fact
		if json.Unmarshal(line, &fact) == nil {
			f.add(fact)
		}
	}
}

func (f *Facts) add(fact Fact) {
	switch {
	case fact.Kind == kindEpoch:
		f.epoch = fact
	case fact.Kind == kindProgress:
		f.progress = fact
	case fact.Kind == kindBest:
		f.best = fact
	case fact.Kind == kindParameters:
		f.addParameters(fact)
	case fact.Kind == kindSaved:
		f.saves = append(f.saves[max(0, len(f.saves)+1-maxSaves):], fact)
	case len(f.others) < maxOthers:
		f.others = append(f.others, fact)
	}
}

// AddMachine adds the saves and ranks that another machine has reported, as older than those of f.
func (f *Facts) AddMachine(other *Facts) {
	f.saves = slices.Concat(other.saves, f.saves)
	f.others = slices.Concat(other.newestRanks(), f.others)
}

// of returns the facts of a kind, either of this attempt or of earlier ones.
func (f *Facts) of(kind string, earlier bool) (list []Fact) {
	for _, fact := range f.others {
		if fact.Kind == kind && fact.Earlier == earlier {
			list = append(list, fact)
		}
	}
	return list
}

// HasSaves reports whether the hooks have seen any save.
func (f *Facts) HasSaves() bool { return len(f.saves) > 0 }

// saveOf returns the last time that the earlier attempts saved some content, or the zero value.
func (f *Facts) saveOf(digest string) Fact {
	for _, save := range slices.Backward(f.saves) {
		if save.Earlier && save.Digest == digest && digest != "" {
			return save
		}
	}
	return Fact{}
}

// Epoch returns the epoch that a framework is in, from 1, and their number. Either may be 0.
func (f *Facts) Epoch() (epoch, epochs int) { return max(0, f.epoch.Done), max(0, f.epoch.Total) }

// Fraction returns the part of its steps that a framework has taken, if one is training.
func (f *Facts) Fraction() (fraction float64, known bool) {
	p := &f.progress
	return float64(p.Done) / float64(max(1, p.Total)), p.Total > 0 && 0 <= p.Done && p.Done <= p.Total
}

// IsBest reports whether a file of the run directory is, by its name or for a framework, a best
// checkpoint.
func (f *Facts) IsBest(name string) bool {
	return saves.IsBest(name) || strings.HasSuffix(f.best.Name, "/"+name)
}

// Outputs returns the directories outside the run directory to which this attempt has saved.
func (f *Facts) Outputs() []string { return f.outputs(false) }

func (f *Facts) outputs(earlier bool) (dirs []string) {
	for _, fact := range f.of(kindOutput, earlier) {
		if path.IsAbs(fact.Dir) && !slices.Contains(dirs, fact.Dir) {
			dirs = append(dirs, fact.Dir)
		}
	}
	return dirs
}

// training describes the training of the newest attempt that has taken a step.
type training struct {
	first     Fact // its first step
	framework Fact
	options   []Fact
	several   bool // any attempt had more than one training
}

// training returns nil if no step was observed.
func (f *Facts) training() *training {
	earlier := len(f.of(kindStep, false)) == 0
	steps := f.of(kindStep, earlier)
	if len(steps) == 0 {
		return nil
	}
	t := &training{first: steps[0]}
	t.several = slices.ContainsFunc(steps, func(s Fact) bool { return s.Later || s.PID != t.first.PID }) ||
		slices.ContainsFunc(f.of(kindStep, true), func(s Fact) bool { return s.Later })
	if frameworks := f.of(kindFramework, earlier); len(frameworks) > 0 {
		t.framework = frameworks[0]
	}
	t.options = slices.DeleteFunc(f.of(kindOption, earlier), func(o Fact) bool { return o.Program != t.first.Program })
	return t
}

// carriedSaves is how many saves are carried over although their files were not found, because
// they may be on another machine's disk.
const carriedSaves = 64

// Carry returns the beginning of the next attempt's file of facts.
func (f *Facts) Carry(found *Checkpoints) []byte {
	var list []Fact
	if t := f.training(); t != nil {
		t.first.Later = t.several
		list = append(t.options, t.framework, t.first)
	}
	list = append(list, f.newestRanks()...)
	backups := f.of(kindBackup, true)
	list = append(list, backups[max(0, len(backups)-carriedBackups):]...)
	dirs := f.allOutputs()
	for _, dir := range dirs[max(0, len(dirs)-carriedSaves):] {
		list = append(list, Fact{Kind: kindOutput, Dir: dir})
	}
	for i, save := range f.saves {
		save.Present = len(found.byDigest[save.Digest]) > 0
		if save.Present || i >= len(f.saves)-carriedSaves {
			list = append(list, save)
		}
	}
	var out bytes.Buffer
	for _, fact := range list {
		fact.Earlier = true
		if fact.Kind != "" {
			_ = json.NewEncoder(&out).Encode(fact) // a Fact can always be encoded
		}
	}
	return out.Bytes()
}

func (f *Facts) allOutputs() []string {
	own := f.outputs(false)
	return append(slices.DeleteFunc(f.outputs(true), func(dir string) bool { return slices.Contains(own, dir) }), own...)
}
