package resume

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/shells"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/node/internal/resume"
	"github.com/deveronica/cvlab/node/worker/internal/checkpoint"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// addArguments decides what a later attempt needs in order to continue, adds that to the job, and
// passes on the facts of the earlier attempts. It acts with the user's permissions.
func (h *Hook) addArguments(ctx context.Context, o hook.Request, res *start) error {
	res.added.Set("CVLAB_FACTS", filepath.Join(o.Place.Real, runs.FactsFile))
	if o.Attempt.Number <= 1 || res.inherited.fresh {
		return nil
	}
	v, a, err := o.Decided(ctx, h.Replica)
	if err != nil {
		return err
	}
	res.inherited.output = h.outputEnds(ctx, res.inherited.from) // for backUp
	facts := &res.inherited.facts
	return o.Job.Account.Try(func() error {
		found := resume.Find(facts, o.Place.Visible, restoredFiles(o, res.inputs))
		x := a.Addition // of rank 0
		if a.Rank(h.Replica.ID()) <= 0 {
			if x, err = chooseAddition(o, v, a, res, found); err != nil {
				return err
			}
		}
		mayBeStopped := x.IsAutomatic() || len(a.Gang) > 0 || len(facts.RankPrograms()) > 0
		if mayBeStopped {
			if err := os.MkdirAll(filepath.Join(o.Place.Real, holdDir), 0o755); err != nil {
				return fmt.Errorf("prepare the check of the first step: %w", err)
			}
		}
		if via(x) == fsm.ViaCommand {
			res.added.Argv = appendArguments(o.Job.Argv, x.Args)
			if res.added.Argv == nil && x.Program == "" && !readsArguments(&o.Spec) {
				x = &fsm.Addition{Note: message.New("resume.not_deliverable", "args", cmdline.QuoteWords(x.Args))}
			}
		}
		if err := h.backUp(ctx, o, v, x, found, res); err != nil {
			return err
		}
		if carried := facts.Carry(found); len(carried) > 0 {
			if err := os.WriteFile(filepath.Join(o.Place.Real, runs.FactsFile), carried, 0o644); err != nil {
				return fmt.Errorf("pass on what was observed of earlier attempts: %w", err)
			}
		}
		if x == nil {
			return nil
		}
		res.Addition = x
		res.notes = slices.Insert(res.notes, 0, x.Note)
		plan, err := json.Marshal(hookPlan{
			Via: x.Via, Args: x.Args, Checkpoint: x.Checkpoint, Program: x.Program, Ranks: facts.RankPrograms(),
			AnyArguments: !o.Spec.Continues.IsZero(),
		})
		if x.Program != "" && !readsArguments(&o.Spec) {
			res.added.Set("CVLAB_RESUME_PLAN", string(plan))
		}
		if x.Via == fsm.ViaCommand {
			res.added.Set(argumentsVariable, strings.Join(x.Args, " "))
		}
		return err
	})
}

// hookPlan is the part of an fsm.Addition that the Python hooks apply.
type hookPlan struct {
	Via        string   `json:"via,omitempty"`
	Args       []string `json:"args,omitempty"`
	Checkpoint string   `json:"checkpoint,omitempty"`
	Program    string   `json:"program,omitempty"`
	// Ranks identifies the commands of the other ranks, as Program does that of rank 0.
	Ranks []string `json:"ranks,omitempty"`
	// AnyArguments lets the script alone identify a command, since a continuation changes settings.
	AnyArguments bool `json:"any_arguments,omitempty"`
}

// argumentsVariable holds the arguments of on_resume, for a script that places them itself.
const argumentsVariable = "CVLAB_RESUME_ARGS"

func readsArguments(s *fsm.Spec) bool {
	return s.OnResume != "" && strings.Contains(s.Shell+s.Script+strings.Join(s.Command, " "), argumentsVariable)
}

// chooseAddition returns nil if there is nothing to add or to explain.
func chooseAddition(o hook.Request, v fsm.View, a *fsm.Attempt, res *start, found *resume.Checkpoints) (*fsm.Addition, error) {
	ancestors := v.Ancestors(a)
	facts := &res.inherited.facts
	switch rejected := v.FallsBack(a); {
	case len(ancestors) == 0, o.Spec.NeedsKit(), o.Spec.OnResume == fsm.OnResumeNone:
		return nil, nil
	case !res.Clean.IsZero() && res.Resumed == nil:
		return nil, nil
	case rejected != nil && (o.Spec.OnResume == "" || !rejected.Addition.IsAutomatic()):
		return resume.FallBack(rejected, facts), nil
	case o.Spec.OnResume != "":
		words, err := spec.OnResumeWords(&o.Spec, o.Experiment.Ordinal, o.Place.Visible)
		if err != nil {
			return nil, fmt.Errorf("expand on_resume: %w", err)
		}
		return resume.Declared(words, facts, found), nil
	case slices.ContainsFunc(ancestors, (*fsm.Attempt).ResumedByItself):
		return nil, nil
	}
	x := resume.Automatic(facts, found)
	if res.Resumed != nil && !x.IsAutomatic() { // the program probably reads CVLAB_RESUME_FROM
		return nil, nil
	}
	return x, nil
}

// restoredFiles returns the files of a manifest that earlier attempts have written.
func restoredFiles(o hook.Request, in *runs.Inputs) (files []resume.File) {
	for name, f := range in.Files {
		// The copy of a published checkpoint is removed after the attempt, so its original is
		// preferred.
		_, inherited := in.Files[path.Join(checkpoint.Dir, strings.TrimPrefix(name, layout.ResumeDir+"/"))]
		if f.Origin != runs.FromSubmission && (f.Origin != runs.FromCheckpoint || !inherited) {
			name = runs.UnescapePath(name)
			files = append(files, resume.File{Path: filepath.Join(o.Place.Visible, name), Real: filepath.Join(o.Place.Real, name)})
		}
	}
	return files
}

// appendArguments returns a command with words added to its end. It returns nil for a command that
// consists of several shell commands, since it is unknown which of them trains.
func appendArguments(argv, words []string) []string {
	argv = slices.Clone(argv)
	at := 1 + slices.IndexFunc(argv, func(word string) bool { return word == "-c" || word == "-lc" || word == "-ec" })
	if at < 2 || at == len(argv) || !shells.IsPOSIX(argv[at-2]) {
		return append(argv, words...)
	}
	script := strings.TrimSpace(strings.ReplaceAll(argv[at], "\\\n", " "))
	switch {
	case strings.Contains(script, argumentsVariable):
		return nil
	case strings.Contains(script, "$@"):
		if at == len(argv)-1 {
			argv = append(argv, "sh") // $0
		}
		argv = append(argv, words...)
	case strings.ContainsAny(script, ";&|#\n") && !leadsToOneCommand().MatchString(script):
		return nil
	default:
		argv[at] = script + " " + cmdline.QuoteWords(words)
	}
	return argv
}

// leadsToOneCommand matches a script that only sets up the shell before its last command.
var leadsToOneCommand = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:(?:cd|source|\.|export|set|conda activate|module|mkdir) [^;&|#\n]*(?:&&|;|\n)\s*)*[^;&|#\n]*(?:2>&1)?$`)
})

// takeFacts returns the facts in a restored copy of an attempt's directory, and removes their file
// from that copy. The attempt keeps its own.
func takeFacts(dir string) (facts resume.Facts, err error) {
	facts = Facts(dir)
	return facts, os.RemoveAll(filepath.Join(dir, runs.FactsFile))
}

// Facts returns what the Python hooks have reported in a run directory.
func Facts(dir string) (facts resume.Facts) {
	run, err := openRun(dir)
	if err != nil {
		return facts
	}
	defer run.Close()
	f, err := run.OpenFile(runs.FactsFile, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return facts
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
		facts.Read(f, info.Size())
	}
	return facts
}
