package trainings

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/metricname"
	"github.com/deveronica/cvlab/fsm/spec"
)

// execution is a process in one attempt, or one of its passes. It may be no training at all.
type execution struct {
	process
	content
	doubts
	state fsm.TrainingState
	// run has read selection under key. It is nil if there is nothing to read.
	run       *metrics.Run
	selection metrics.Selection
	key       string
	reader    *Reader
	written   []string // its Files, unless a parallel process has written them too
	// pass counts from 1 if its process has several. label is what the program calls it, if
	// anything.
	pass  int
	label spec.Parameter
	// authors is the result of commandsOf for its authors, if it lacks the hooks.
	authors         []string
	hasDirectAuthor bool // it is no excerpt of a log

	isParallel bool
	isMixed    bool // with the output of another process
	lostFiles  bool // a later execution of its program has overwritten them
	isRepeated bool // its values are printed a second time
	isStopped  bool // it has exited when its attempt was stopped
}

// content describes the series of an execution.
type content struct {
	// hasResults is set if some of the values have the name of a loss or a score.
	hasValues, hasResults, evaluates bool
	// trains is set if they describe a course rather than one model.
	trains bool
	// isMeasured is set if they come from metrics files.
	isMeasured bool
}

func (r *Reader) contentOf(run *metrics.Run) (c content) {
	ruled := printed.RuledMetrics(r.status.Rules)
	hasPositions := slices.ContainsFunc(run.Logs(), func(log metrics.Log) bool { return len(log.Passes) > 0 || formats.IsWandb(log.File) })
	for _, s := range run.Series() {
		isResult := formats.Worth(s.Key) < formats.Worthless || metricname.GuessGoal(s.Key) != "" || slices.Contains(ruled, s.Key)
		if s.File == metrics.SystemFile || (!isResult && formats.Worth(s.Key) > formats.Worthless) {
			continue
		}
		split := metricname.SplitOf(s.Key, nil)
		isLoss := metrics.IsTrainingLoss(s.Key)
		advances := s.All.To > s.All.From && (!s.Stepped || isLoss || hasPositions)
		c.hasValues = true
		c.evaluates = c.evaluates || (isResult && !isLoss && split != metricname.SplitTrain)
		c.hasResults = c.hasResults || isResult
		c.trains = c.trains || advances || (isLoss && !s.Stepped)
		c.isMeasured = c.isMeasured || !s.IsPrinted()
	}
	return c
}

// log returns the file that an execution is read from in place of the run's output, or "".
func (x *execution) log() string {
	if file := x.selection.Output.File; isOwnFile(file) {
		return file
	}
	return ""
}

// findExecutions returns the executions of the attempt, in order, and the result of applyExits.
func (r *Reader) findExecutions(ctx context.Context) (list []*execution, invocations []invocation) {
	l := r.layoutOf(ctx, r.processes.leaders())
	active := filter(l.leaders, func(p *process) bool { return p.activity() > silent })
	seesSteps := slices.ContainsFunc(active, func(p *process) bool { return p.Stepped })
	for _, p := range l.leaders {
		x := r.newExecution(p)
		if !p.Inline || p.activity() > silent {
			x.selection = l.selectionOf(p, r.whole.Selected().Found)
			x.isParallel = l.isParallel(p)
			streams, logs, mixed := l.outputsOf(p, x.selection.Files)
			isOnlyActive := len(active) == 1 && active[0] == p
			isSole := isOnlyActive && (p.Scores || p.Stepped || !r.status.Script)
			r.choose(ctx, x, streams, logs, isSole)
			mayTest := !x.hasValues && p.Scores && !p.Stepped && x.state == fsm.TrainingFinished
			if mayTest && slices.ContainsFunc(list, func(o *execution) bool { return o.trains }) {
				x.selection.FollowsTraining = true
				r.choose(ctx, x, streams, nil, false)
			}
			x.lostFiles = l.isOverwritten(p)
			x.written = l.writtenAlone(p)
			x.isMixed = mixed && !x.hasValues
		}
		if p.Pooled && !x.isMeasured {
			x.run = nil
			x.content = content{}
			x.isMixed = true
		}
		if seesSteps {
			x.trains = p.Stepped
		} else if !x.hasValues {
			x.trains = p.Counts && x.isUnreadable()
		}
		if !p.Stepped && slices.ContainsFunc(list, x.digests) {
			x.trains = false
			list = append(list, x)
			continue
		}
		list = append(list, r.split(ctx, l, x)...)
	}
	if slices.ContainsFunc(list, func(x *execution) bool { return x.hasResults }) {
		for _, x := range list {
			if isMonitor := x.hasValues && !x.hasResults && !x.Stepped; isMonitor { // or it prepares data
				x.content = content{}
			}
		}
	}
	if !slices.ContainsFunc(list, func(x *execution) bool { return x.trains || x.Counts }) {
		list = r.withUnobserved(ctx, l, list)
	}
	r.guessCaughtErrors(ctx, l, list)
	invocations = r.applyExits(ctx, l, list)
	for _, x := range list {
		x.mayBeKilled = r.seemsKilled(ctx, x)
		line := r.unfinishedLine(ctx, x)
		x.lacksEnd = len(line) > 0 && line[len(line)-1] != '\r'
		x.wasBuffered = x.lacksEnd && !pendingLine().Match(line)
	}
	return append(list, r.failedLaunchers(list)...), invocations
}

// digests reports whether x has read the values of another program, as one does that plots them.
func (x *execution) digests(o *execution) bool {
	if len(x.Reads) == 0 || !o.hasValues || o.Program == x.Program {
		return false
	}
	return slices.ContainsFunc(o.Streams, func(s stream) bool { return x.Reads[s.File] }) ||
		slices.ContainsFunc(o.run.Logs(), func(log metrics.Log) bool { return x.Reads[log.File] })
}

// isUnreadable reports whether an execution has logged values that cannot be read back.
func (x *execution) isUnreadable() bool {
	isGone := x.selection.Output.File != x.Stdout || x.Stdout == "" || x.run == nil || !x.run.HasOutput()
	lostScores := x.Scores && (x.isMixed || isGone)
	return !x.hasValues && (x.lostFiles || lostScores)
}

// stopTime is the number of seconds between the exit of a stopped program and its attempt's end.
const stopTime = 5

func (r *Reader) newExecution(p *process) *execution {
	x := &execution{process: *p, reader: r}
	status := &r.status
	x.Error = r.processes.cause(p)
	if len(status.Added) > 0 {
		x.Command = strings.TrimSpace(strings.Replace(x.Command, strings.Join(status.Added, " "), "", 1))
	}
	isFollowed := slices.ContainsFunc(r.processes.all, func(o *process) bool { return o.Began >= p.end() })
	x.isStopped = status.wasStopped() && !isFollowed && p.end() > status.Ended-stopTime
	// The attempt's exit code is all that is known about these.
	isTheRun := p.Replaced || p.Began == 0 || (!status.Script && p.Parent == "")
	switch {
	case p.Ended > 0 && !p.hasFailed():
		x.state = fsm.TrainingFinished
	case x.isStopped && p.Error == "":
		x.state = fsm.TrainingCutOff
	case p.Ended == 0 && status.Class == "":
		x.state = fsm.TrainingRunning
	case p.Ended == 0 && isTheRun && status.Class == fsm.ClassCompleted:
		x.state = fsm.TrainingFinished
	case p.Code == 128+int(syscall.SIGTERM):
		x.state = fsm.TrainingKilled
	case p.Code != 0, x.Error != "", p.Began == 0:
		x.state = fsm.TrainingFailed
	default:
		x.state = fsm.TrainingKilled
	}
	return x
}

// choose reads an execution from the first stream that has an evaluation, or else any value. The
// logs that a program opens itself come last. isSole spares most runs a second reading of their
// files.
func (r *Reader) choose(ctx context.Context, x *execution, streams, logs []metrics.Section, isSole bool) {
	// What was read from a file before it went may lack the last values.
	streams = filter(streams, func(s metrics.Section) bool { return !r.isGone(ctx, s.File) })
	if len(streams) == 0 && len(x.selection.Found) > 0 {
		streams = []metrics.Section{{}}
	}
	for i, output := range slices.Concat(streams, logs) {
		if x.evaluates || x.isMeasured || (x.hasValues && i >= len(streams)) {
			return
		}
		isStream := i < len(streams)
		if !isStream && r.isGone(ctx, output.File) {
			continue
		}
		s := x.selection
		key := fmt.Sprint(x.ID, " ", output.File, x.selection.FollowsTraining)
		run := r.whole
		s.Output = output
		if isWhole := isSole && output.File == runs.Output && run.Selected().Output.File == ""; isWhole {
			s.Output.From = 0
		} else {
			run = r.read(ctx, key, s)
		}
		c := r.contentOf(run)
		hasCurves := c.trains && c.hasResults
		if !isStream && mayBeLog(output.File) && !hasCurves {
			continue
		}
		if x.run == nil || c.evaluates || (c.hasValues && !x.hasValues) {
			x.run = run
			x.selection = s
			x.key = key
			x.content = c
		}
	}
}

// failedLaunchers returns the programs that have failed although none that they started has.
func (r *Reader) failedLaunchers(others []*execution) (list []*execution) {
	for _, p := range r.processes.all {
		explains := func(x *execution) bool {
			return x.ID == p.ID || (x.Parent == p.ID && x.state.Unfinished() && x.trains)
		}
		if p.Code != 0 && p.Parent == "" && p.Rank == 0 && !slices.ContainsFunc(others, explains) {
			x := r.newExecution(p)
			x.Scores = false            // it has only passed them on
			x.Files, x.Reads = nil, nil // later records would change them
			list = append(list, x)
		}
	}
	return list
}
