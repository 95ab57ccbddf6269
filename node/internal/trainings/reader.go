package trainings

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/cluster/runs/metrics/history"
	"github.com/deveronica/cvlab/fsm"
)

// Status is what the state says about an attempt.
type Status struct {
	metrics.Attempt
	// Over is set once it has ended. Class is empty until it is known how.
	Over  bool
	Class fsm.Class
	// Script is as the result of IsScript, and Added holds the arguments that make it resume.
	Script bool
	Added  []string
	// Saved is the time of the newest save that it has started with, or NaN.
	Saved float64
	Rules []string
	// Gang is set if it runs on several machines, of which only the first is read.
	Gang bool
}

// wasStopped reports whether the attempt has ended before its command.
func (s *Status) wasStopped() bool {
	return !slices.Contains([]fsm.Class{"", fsm.ClassCompleted, fsm.ClassUserError, fsm.ClassGPUOOM, fsm.ClassHostOOM}, s.Class)
}

// Reader follows the trainings of one attempt. It is safe for concurrent use.
type Reader struct {
	files metrics.Files
	whole *metrics.Run
	cache string

	mu        sync.Mutex
	status    Status
	processes processList
	ownLogs   map[string]bool // the result of findOwnLogs
	anchors   map[string]int64
	restarts  map[metrics.Section]bool // the results of mayHavePasses
	headings  map[string]*headings     // by the key of an execution
	parts     map[string]*part
	err       error // of the current Update
	last      *Attempt
}

// part is a Run that reads a selection of the attempt's files.
type part struct {
	run *metrics.Run
	// settled describes the last update, if its process had long ended.
	settled string
	used    bool
}

// Attempt is what a Reader has found. It does not change.
type Attempt struct {
	Status
	// Logs is as in fsm.Attempt. Errors is the file with the last failure's message, or "".
	Logs   []string
	Errors string

	reader       *Reader
	executions   []*execution
	invocations  []invocation
	commands     map[string]bool // the identities of its Python programs, unless it is the first
	isOnlyScript bool            // its main process has never become another program
	omitted      bool
	removed      string // as the result of removedSource
}

// NewReader returns a Reader that keeps its columns in cache. whole reads all the attempt's files.
func NewReader(files metrics.Files, whole *metrics.Run, cache string) *Reader {
	r := &Reader{files: files, whole: whole, cache: cache}
	r.Reset()
	return r
}

// Reset makes the next Update start over.
func (r *Reader) Reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.processes = processList{byID: map[string]*process{}}
	r.anchors = map[string]int64{}
	r.parts = map[string]*part{}
	r.restarts = map[metrics.Section]bool{}
	r.headings = map[string]*headings{}
	r.last = &Attempt{reader: r}
}

// Last returns the result of the latest Update.
func (r *Reader) Last() *Attempt {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.last
}

// Update reads what is new in the attempt's files, also for the whole Run.
func (r *Reader) Update(ctx context.Context, status Status) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.status.Over && status.Class == "" { // the state lags behind the report of the end
		status.Over = true
		status.Class = r.status.Class
		status.Ended = r.status.Ended
	}
	r.status = status
	_, r.err = r.whole.Update(ctx, time.Now(), status.Over)
	// This comes second, so that every value that was read is from a known process.
	r.readProcesses(ctx)
	a := &Attempt{Status: status, reader: r, commands: map[string]bool{}, omitted: r.processes.omitted}
	r.processes.settleExits(cmp.Or(status.Ended, metrics.Seconds(time.Now())), status.Class == fsm.ClassCompleted)
	r.ownLogs = r.findOwnLogs()
	a.executions, a.invocations = r.findExecutions(ctx)
	a.isOnlyScript = status.Script && !slices.ContainsFunc(r.processes.exits, func(e *exit) bool { return e.Main })
	if status.Number > 1 {
		for _, p := range r.processes.all {
			a.commands[r.newExecution(p).identity()] = true
		}
	}
	a.Logs, a.Errors = logsOf(a.executions, slices.Clip(r.last.Logs))
	if status.Over {
		a.Logs = filter(a.Logs, func(name string) bool { return !r.isGone(ctx, name) })
		a.removed = r.removedSource(ctx)
	}
	if output := soleOutput(a.executions); output != r.whole.Selected().Output && (r.err == nil || output.File != "") {
		r.whole.Select(metrics.Selection{Output: output})
		_, r.err = r.whole.Update(ctx, time.Now(), status.Over)
	}
	r.last = a
	for key, p := range r.parts {
		hasKey := func(x *execution) bool { return x.key == key }
		if !p.used && !slices.ContainsFunc(a.executions, hasKey) {
			delete(r.parts, key)
			delete(r.headings, key)
			r.note(os.RemoveAll(r.dirOf(key)))
		}
		p.used = false
	}
	return r.err
}

// readProcesses reads the new records, even if the logs have used up the time. Otherwise a program
// whose end is unread would count as killed.
func (r *Reader) readProcesses(ctx context.Context) {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
	}
	// While a machine is offline, no error shows whether the file ever existed.
	if f, err := r.files.Open(ctx, runs.ProcessesFile); err == nil {
		r.note(errors.Join(r.processes.read(f, f.Size), f.Close()))
	}
}

// removedSource returns a metrics file of the whole Run, if the run has removed all of them.
func (r *Reader) removedSource(ctx context.Context) (name string) {
	for _, s := range r.whole.Series() {
		if s.File == metrics.SystemFile || s.File == name {
			continue
		}
		if s.IsPrinted() || !r.isGone(ctx, s.File) {
			return ""
		}
		name = s.File
	}
	return name
}

// note records the first error of an Update. Most attempts lack some of the files.
func (r *Reader) note(err error) {
	if r.err == nil && !errors.Is(err, fs.ErrNotExist) {
		r.err = err
	}
}

func (r *Reader) dirOf(key string) string {
	sum := sha256.Sum256([]byte(key))
	return filepath.Join(r.cache, fmt.Sprintf("%x", sum[:8]))
}

// read returns a Run that has read a selection. key identifies it in later updates.
func (r *Reader) read(ctx context.Context, key string, s metrics.Selection) *metrics.Run {
	const lateWrites = 5 * time.Second // by the filters of a pipeline
	p := r.parts[key]
	if p == nil {
		run, err := r.whole.OpenPart(r.dirOf(key))
		r.note(err)
		run.Describe(r.status.Attempt, history.Start{})
		p = &part{run: run}
		r.parts[key] = p
	}
	p.used = true
	update := fmt.Sprint(s.Output, s.Files, r.status.Rules, r.status.Over)
	if update == p.settled {
		return p.run
	}
	p.run.Select(s)
	_, err := p.run.Update(ctx, time.Now(), r.status.Over || s.Until > 0)
	r.note(errors.Join(err, ctx.Err()))
	if r.err == nil && s.Until > 0 && time.Since(metrics.Time(s.Until)) > lateWrites {
		p.settled = update
	}
	return p.run
}

// soleOutput returns the part of a file that takes the place of the attempt's output, or zero. It
// gives a run with one training all that depends on the output, wherever that has gone.
func soleOutput(all []*execution) metrics.Section {
	list := filter(all, func(x *execution) bool { return x.hasValues })
	if len(list) > 1 {
		list = filter(list, func(x *execution) bool { return x.trains })
	}
	if len(list) != 1 || (list[0].log() == "" && !list[0].isRepeated) {
		return metrics.Section{}
	}
	return list[0].selection.Output
}

// logsOf returns the fields Logs and Errors of an Attempt. It keeps the logs that it is given,
// since users may be following them.
func logsOf(all []*execution, logs []string) (_ []string, errors string) {
	for i, x := range all {
		if x.state != fsm.TrainingFinished && x.Stderr != "" {
			errors = x.Stderr
		}
		names := []string{x.Stdout, x.Stderr}
		isStream := slices.ContainsFunc(x.Streams, func(s stream) bool { return s.File == x.log() })
		if x.hasValues && (!x.Scores || !isStream) {
			names = append(names, x.log())
		}
		isNewest := i == len(all)-1 && x.state != fsm.TrainingFinished
		mayBeStarting := !x.Inline && isNewest
		mayTrain := x.hasValues || x.Scores || x.state == fsm.TrainingFailed || mayBeStarting
		for _, name := range names {
			if mayTrain && isOwnFile(name) && !slices.Contains(logs, name) {
				logs = append(logs, name)
			}
		}
	}
	if !isOwnFile(errors) {
		errors = ""
	}
	return logs[:min(len(logs), fsm.MaxLogs)], errors
}

// isOwnFile reports whether a name that the job has recorded may be one of its files.
func isOwnFile(name string) bool {
	return fs.ValidPath(name) && !runs.Bookkeeping(name) && len(name) <= fsm.MaxSourceFile
}

func filter[T any](list []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(list), func(x T) bool { return !keep(x) })
}
