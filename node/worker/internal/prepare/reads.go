package prepare

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/executor/lib/workdir"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/node/internal/unlisted"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/datasets"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/outputs"
)

// maxReadsFile exceeds what the limits of cvlab_hooks/reads.py allow.
const maxReadsFile = 16 << 20

// given is what an attempt has started with. Its spec gains the data that its siblings find later, which
// it has not had.
type given struct {
	Known     []string          `json:"known"`
	Inputs    []string          `json:"inputs,omitempty"`
	Reached   []string          `json:"reached,omitempty"`
	Downloads []localdata.Cache `json:"downloads,omitempty"`
}

const givenNote = "given.json"

func (p *Preparer) givenBy(s *fsm.Spec) given {
	inputs := slices.Clone(s.LocalData)
	for _, in := range s.Inputs {
		inputs = append(inputs, in.Path)
	}
	return given{Known: p.knownPaths(s, inputs), Inputs: inputs, Reached: datasets.Reached(s, p.Replica.ID())}
}

// readsHook asks the supervisor and the Python hooks to record what a run reads besides its inputs.
type readsHook struct{ *Preparer }

// Name implements hook.Hook.
func (readsHook) Name() string { return "reads" }

// Prestart implements hook.Prestarter.
func (h readsHook) Prestart(_ context.Context, o hook.Request) (res hook.Result, _ error) {
	if !o.Spec.RecordsReads() {
		return res, nil
	}
	env := hook.EnvMap(o.Job.Env)
	had := h.givenBy(&o.Spec)
	had.Downloads = localdata.Caches(&o.Spec, env)
	if err := h.Dirs.WriteNote(o.Attempt.Experiment, o.Attempt.Number, givenNote, had); err != nil {
		return res, err
	}
	if !o.Spec.ComparesReads(h.Replica.ID()) {
		if o.Spec.Code != "" {
			res.Set(places.KnownVariable, "/") // only its copy of the code can differ
		}
		return res, nil
	}
	known := slices.DeleteFunc(had.Known, func(dir string) bool {
		holdsDownloads := slices.ContainsFunc(had.Downloads, func(c localdata.Cache) bool { return subpath.Within(c.Terminal, dir) })
		return holdsDownloads && !slices.Contains(had.Inputs, dir)
	})
	for _, dir := range known { // see datasets.repeatInHome
		if rest, ok := subpath.Rel(dir, o.Spec.Terminal.Home); ok && o.Spec.Terminal.Home != "" {
			known = append(known, filepath.Join(env["HOME"], rest))
		}
	}
	res.Set(places.KnownVariable, strings.Join(slices.Compact(slices.Sorted(slices.Values(known))), "\n"))
	return res, nil
}

// knownPaths returns the directories in which a run may read whatever this machine gives it.
func (p *Preparer) knownPaths(s *fsm.Spec, inputs []string) []string {
	known := []string{"/dev/pts", "/etc", "/proc", "/sys", "/usr", p.Dirs.Runs(), p.Dirs.RealRuns(), p.Dirs.DataDir()}
	known = append(known, inputs...)
	if s.UsesMachineKit() {
		known = append(known, p.cfg.Kit.Dir)
	}
	for _, variables := range []map[string]string{s.Exported, s.Env} {
		for name, value := range variables {
			isOfLibrary := strings.Contains(name, "CACHE") || strings.HasSuffix(name, "_HOME")
			if isOfLibrary && !slices.Contains(s.Terminal.Variables, name) {
				known = append(known, filepath.Clean(value))
			}
		}
	}
	return slices.DeleteFunc(known, func(dir string) bool { return !filepath.IsAbs(dir) || dir == "/" })
}

// Reads returns what is recorded of an attempt's reads, in the order of their times.
func (p *Preparer) Reads(a *fsm.Attempt, s *fsm.Spec, user *account.Account) unlisted.Check {
	dir := p.Dirs.RunDir(a.Experiment, a.Number)
	record := p.recordOf(a.Experiment, a.Number)
	c := unlisted.Check{Attempt: a, Home: record.Home, OriginHome: cmp.Or(s.Terminal.Home, record.Home), Began: cmp.Or(record.Made, a.StartedAt)}
	var had given
	if !p.Dirs.ReadNote(a.Experiment, a.Number, givenNote, &had) {
		had = p.givenBy(s)
	}
	c.Known = slices.Concat(had.Known, []string{filepath.Dir(p.Dirs.Runs()), filepath.Dir(p.Dirs.RealRuns())})
	c.Inputs = had.Inputs
	c.Downloads = had.Downloads
	v := p.Replica.View()
	c.State = v.Attempt
	c.IsAtOrigin = !s.ComparesReads(p.Replica.ID())
	if e := v.Experiment(a.Experiment); e != nil && !s.Terminal.Borrowed { // a rerun is in no terminal of its user
		c.Traces = p.Dirs.TracesFor(user)
		c.Self = unlisted.Trace{Token: a.Token, User: e.User, Program: programOf(s), Code: s.Code}
	}
	var text []byte
	_ = user.Try(func() (err error) { // only Python programs write it
		text, err = fsutil.ReadHead(filepath.Join(dir, runs.ReadsFile), syscall.O_NOFOLLOW|syscall.O_NONBLOCK, maxReadsFile)
		return err
	})
	for line := range strings.Lines(string(text)) {
		var at, made int64
		var r places.Access
		if _, err := fmt.Sscan(line, &at, &r.Absent, &r.Source, &made); err == nil && strings.Contains(line, " /") && strings.HasSuffix(line, "\n") {
			r.At = time.Unix(0, at)
			if r.Read = made != 0; r.Read {
				r.Made = time.Unix(0, made)
			}
			r.Path = filepath.Clean(line[strings.Index(line, "/") : len(line)-1])
			c.Reads = append(c.Reads, r)
		}
	}
	if bytes.Contains(text, []byte(" "+places.InRun)) {
		c.Project = p.projectOf(s, dir, had.Reached)
	}
	isPython := len(text) > 0
	isOtherScript := func(name string) bool { return cmdline.IsScript(name) && filepath.Ext(name) != ".py" }
	words := cmdline.CommandWords(s)
	c.IsPython = isPython && s.Shell == "" && !slices.Contains(s.Command, "-c") && !slices.ContainsFunc(words, isOtherScript)
	for _, r := range places.ReadSeen(workdir.State(dir)).Reads {
		isTemporary := subpath.Within(r.Path, "/tmp") || subpath.Within(r.Path, "/dev/shm")
		if !isPython && isTemporary { // the libraries with caches there are Python's
			r.Source = places.BelowNamed
		}
		c.Reads = append(c.Reads, r)
	}
	slices.SortStableFunc(c.Reads, func(a, b places.Access) int { return a.At.Compare(b.At) })
	return c
}

// projectOf describes the code in a run directory, or returns nil if nothing can follow into it.
func (p *Preparer) projectOf(s *fsm.Spec, runDir string, reached []string) *unlisted.Project {
	if s.Code == "" || s.NeedsKit() || s.Terminal.Borrowed {
		return nil
	}
	origin, err := p.code.Origin(s.Code)
	if err != nil || len(origin.Roots) == 0 {
		return nil
	}
	project := &unlisted.Project{Root: origin.Roots[0], Copy: filepath.Join(runDir, layout.CodeDir), Decided: slices.Concat(reached, s.LocalData)}
	project.IsShipped = origin.Ships
	start := filepath.Join(project.Root, origin.Start)
	decide := func(name string) {
		if !filepath.IsAbs(name) {
			name = filepath.Join(start, name)
		}
		project.Decided = append(project.Decided, name)
	}
	for _, left := range s.Terminal.Left {
		decide(left.Name)
	}
	for _, in := range s.Inputs {
		if !in.IsCopy() && in.Kind == fsm.TreeDataset {
			decide(in.Path)
		}
	}
	for _, own := range s.OwnData() {
		decide(own.Path)
	}
	return project
}

// programOf returns the scripts of a command, or else its program and module.
func programOf(s *fsm.Spec) string {
	words := cmdline.CommandWords(s)
	scripts := slices.DeleteFunc(slices.Clone(words), func(word string) bool { return !cmdline.IsScript(word) && cmdline.LanguageOf(word) == "" })
	if i := slices.Index(words, "-m"); len(scripts) == 0 {
		scripts = words[:min(i+2, len(words))]
	}
	return strings.Join(scripts, " ")
}

// Trace records where an attempt has written, for the runs that may read it. Without that record, they
// take the files for this machine's own.
func (p *Preparer) Trace(ctx context.Context, a *fsm.Attempt, user *account.Account, ended bool) {
	_, s := p.Replica.SpecOf(a.Token)
	if s == nil || !s.ComparesReads(p.Replica.ID()) || s.Terminal.Borrowed {
		return
	}
	c := p.Reads(a, s, user)
	written := (&outputs.Hook{Node: p.Node}).WrittenOutside(a)
	err := user.Try(func() error {
		if ended {
			c.Prune(time.Now())
		}
		return c.Record(written)
	})
	if err != nil {
		p.Logger.WarnContext(ctx, "failed to record the files outside a run directory", "token", a.Token.String(), "error", err)
	}
}
