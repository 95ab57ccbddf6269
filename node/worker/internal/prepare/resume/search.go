package resume

import (
	"cmp"
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/node/internal/resume"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/outputs"
)

// searchTime bounds a search, because code may name a file server that is down and not needed.
const searchTime = 15 * time.Second

// worthSaving is the run time after which a program may be expected to have saved somewhere.
const worthSaving = 5 * time.Minute

// findOutside returns the outside files that earlier attempts may have written, and notes any
// doubt.
func (h *Hook) findOutside(ctx context.Context, o hook.Request, risk resume.Risk, known *resume.Checkpoints, written outputs.Written, res *start) []resume.File {
	s := h.searchOf(o, risk.Period, res)
	s.Written = written.Files
	s.Complete = written.Complete
	isHomeWatched := s.Complete && !localdata.Shared(s.Env["HOME"])
	if !isHomeWatched && known.AreUnknown() && res.Resumed == nil && risk.Worked >= worthSaving {
		s.Mentioned = append(s.Mentioned, "~/") // where libraries save by default
		res.notes = append(res.notes, message.New("resume.saves_unknown"))
	}
	files, err := search(ctx, o.Job.Account, s)
	if err != nil {
		res.notes = append(res.notes, message.New("resume.search_unfinished", "error", err))
	}
	return files
}

// searchOf returns where an attempt's predecessors may have written outside the run directory.
func (h *Hook) searchOf(o hook.Request, period resume.Period, res *start) resume.Search {
	s := resume.Search{
		Period:    period,
		Env:       hook.EnvMap(o.Job.Env),
		NodeDir:   filepath.Dir(h.Dirs.RealRuns()),
		Declared:  spec.OutputsOf(&o.Spec, o.Experiment.Ordinal),
		Mentioned: []string{o.Job.Dir},
		Output:    res.inherited.output,
		UID:       os.Getuid(),
	}
	if o.Job.Account != nil {
		s.UID = int(o.Job.Account.UID)
	}
	for _, m := range spec.PathsOf(&o.Spec) {
		s.Mentioned = append(s.Mentioned, m.Path)
	}
	for _, word := range slices.Concat(o.Job.Argv, strings.Fields(strings.Join(o.Job.Argv, " "))) {
		if !filepath.IsAbs(word) {
			word = filepath.Join(o.Job.Dir, word)
		}
		s.Sources = append(s.Sources, word)
	}
	var code, others []string
	for name, f := range res.inputs.Files {
		switch name := filepath.Join(o.Place.Real, runs.UnescapePath(name)); {
		case f.Origin != runs.FromSubmission:
		case resume.IsCode(name):
			code = append(code, name)
		default:
			others = append(others, name)
		}
	}
	slices.Sort(code)
	slices.Sort(others)
	s.Sources = slices.Concat(s.Sources, code, others)
	return s
}

// Mentioned returns the paths that the command, code and output of a launched attempt name.
func (h *Hook) Mentioned(ctx context.Context, a *fsm.Attempt, user *account.Account, home string) (paths []string) {
	v := h.Replica.View()
	dir := h.Dirs.RunDir(a.Experiment, a.Number)
	e := v.Experiment(a.Experiment)
	o := hook.Request{Experiment: *e, Spec: *v.Spec(e), Place: hook.Placement{Real: dir}}
	o.Job = executor.Job{Dir: dir, Argv: o.Spec.Command, Env: append(hook.EnvList(o.OwnVariables()), "HOME="+home)}
	res := start{inputs: &runs.Inputs{}, inherited: inherited{output: h.outputEnds(ctx, a)}}
	if run, err := openRun(dir); err == nil {
		defer run.Close()
		res.inputs = cmp.Or(run.readInputs(runs.InputsFile, runs.ReadInputs), res.inputs)
	}
	_ = user.Do(func() { paths = h.searchOf(o, resume.Period{}, &res).Paths() }) // they are only hints
	return paths
}

// outputEnds returns the beginning and the end of an attempt's output, as far as they can be read
// without delay.
func (h *Hook) outputEnds(ctx context.Context, a *fsm.Attempt) string {
	const size = 128 << 10
	if a == nil || h.OpenFile == nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	file, err := h.OpenFile(ctx, runs.Of(a), runs.Output)
	if err != nil {
		return ""
	}
	defer file.Close()
	head := io.NewSectionReader(file, 0, size)
	tail := io.NewSectionReader(file, max(size, file.Size-size), size)
	text, _ := io.ReadAll(io.MultiReader(head, tail))
	return string(text)
}

// search runs a search as a user. After an error, it returns the files found until then.
func search(ctx context.Context, user *account.Account, s resume.Search) (files []resume.File, _ error) {
	archive.Progress(ctx, searchTime)
	ctx, cancel := context.WithTimeout(ctx, searchTime)
	defer cancel()
	found := make(chan resume.File)
	done := make(chan error, 1)
	send := func(f resume.File) {
		select {
		case found <- f:
		case <-ctx.Done():
		}
	}
	go func() { done <- user.Do(func() { s.Each(send, func() bool { return ctx.Err() != nil }) }) }()
	for ctx.Err() == nil {
		select {
		case f := <-found:
			files = append(files, f)
		case err := <-done:
			return files, err
		case <-ctx.Done():
		}
	}
	return files, ctx.Err()
}
