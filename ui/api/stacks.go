package api

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Stall describes a running experiment that has stopped making progress: it has written no output,
// metrics or files for much longer than in any earlier pause.
type Stall struct {
	// Since is the time of its last progress.
	Since time.Time `json:"since"`
	// LongestPause is its longest earlier pause, in seconds. It is 0 if the run has made too little
	// progress to have a history.
	LongestPause float64 `json:"longest_pause_s"`
	// Sentence states how long it has been silent, and its longest earlier pause.
	Sentence string `json:"sentence"`
	Codes    Codes  `json:"codes,omitzero"`
}

// Condition returns the stall as a condition of the given experiment.
func (s *Stall) Condition(experiment uint64) Condition {
	remedy := message.New("condition.stalled_remedy", "experiment", experiment)
	return NewCondition(ConditionStalled, SeverityError, s.Codes.Of("sentence", s.Sentence), remedy)
}

// Slowdown describes a run of a sweep that progresses much more slowly than the others.
type Slowdown struct {
	// Factor is the median speed of the other runs divided by this run's speed.
	Factor float64 `json:"factor"`
	// Twins is the number of runs that it was compared with.
	Twins int `json:"twins"`
	// WaitsForFiles reports that it spends most of its time blocked on files.
	WaitsForFiles bool   `json:"waits_for_files"`
	Sentence      string `json:"sentence"`
	Codes         Codes  `json:"codes,omitzero"`
}

// Stacks holds the Python stacks of an attempt's processes on all of its machines.
type Stacks struct {
	Experiment uint64 `json:"experiment"`
	Attempt    int    `json:"attempt"`
	// At is the time of the capture.
	At time.Time `json:"at"`
	// Saved reports that the stacks were captured when the attempt stalled, not for this request.
	Saved bool `json:"saved"`
	// Groups holds the distinct stacks, ordered by rank.
	Groups []StackGroup `json:"groups"`
	// Problems explains why the stacks of a machine are missing or incomplete.
	Problems []string `json:"problems"`
	Codes    Codes    `json:"codes,omitzero"`
}

// StackGroup is a set of processes with identical stacks.
type StackGroup struct {
	Processes []StackProcess `json:"processes"`
	// Threads starts with the main thread. It is empty if the stacks could not be read, and Problem
	// then explains why.
	Threads []StackThread `json:"threads"`
	Problem string        `json:"problem,omitempty"`
	// Source is "py-spy" or "faulthandler", or empty if Threads is empty.
	Source string `json:"source"`
	Codes  Codes  `json:"codes,omitzero"`
}

// StackProcess identifies a process of a run.
type StackProcess struct {
	Node string `json:"node"` // name
	PID  int    `json:"pid"`
	// Rank is the process's RANK or LOCAL_RANK variable, or else the rank of its machine in a run
	// on several machines. It is null if the process has neither.
	Rank *int `json:"rank"`
	// Worker numbers the worker processes of one parent, such as a DataLoader's, from 0 in the
	// order of their start. It is null for other processes.
	Worker  *int   `json:"worker"`
	Command string `json:"command"`
	// State is the kernel's state of the main thread: one of the Process constants.
	State string `json:"state"`
	// File is the file that a process in ProcessWaitsForFile is blocked on, if known.
	File string `json:"file,omitempty"`
}

// Values of StackProcess.State.
const (
	ProcessRunning      = "running"
	ProcessSleeping     = "sleeping"
	ProcessWaitsForFile = "file"
	ProcessBlocked      = "blocked" // uninterruptibly, as in a device driver
	ProcessStopped      = "stopped"
)

// StackThread is the stack of one thread.
type StackThread struct {
	Name string `json:"name"` // empty if unknown
	// Frames starts with the innermost call.
	Frames []StackFrame `json:"frames"`
}

// StackFrame is one call of a stack.
type StackFrame struct {
	File     string `json:"file"`
	Line     int    `json:"line"`
	Function string `json:"function"`
}

// Label describes a process, as in "rank 1, worker 0, pid 4312 on gpu2: sleeping".
func (p StackProcess) Label() string {
	var b strings.Builder
	if p.Rank != nil {
		fmt.Fprintf(&b, "rank %d, ", *p.Rank)
	}
	if p.Worker != nil {
		fmt.Fprintf(&b, "worker %d, ", *p.Worker)
	}
	state := p.State
	switch p.State {
	case ProcessWaitsForFile:
		state = "blocked on " + cmp.Or(p.File, "a file")
	case ProcessBlocked:
		state = "blocked in the kernel"
	}
	fmt.Fprintf(&b, "pid %d on %s: %s", p.PID, p.Node, state)
	if p.Worker == nil && p.Command != "" {
		fmt.Fprintf(&b, " (%s)", p.Command)
	}
	return b.String()
}

// Text formats the stacks for the command line and assistants, with times in the zone of now. The
// result ends with a newline.
func (s *Stacks) Text(now time.Time) string {
	var b strings.Builder
	when := "at " + ClockText(s.At, now)
	if s.Saved {
		when = "when it stalled, " + when
	}
	fmt.Fprintf(&b, "Python stacks of attempt %d %s (most recent call first):\n", s.Attempt, when)
	for _, g := range s.Groups {
		b.WriteByte('\n')
		for _, p := range g.Processes {
			b.WriteString(p.Label() + "\n")
		}
		if g.Problem != "" {
			b.WriteString("  " + g.Problem + "\n")
		}
		for i, t := range g.Threads {
			if len(g.Threads) > 1 {
				fmt.Fprintf(&b, "  Thread %s\n", cmp.Or(t.Name, strconv.Itoa(i+1)))
			}
			for _, f := range t.Frames {
				fmt.Fprintf(&b, "    File \"%s\", line %d, in %s\n", f.File, f.Line, f.Function)
			}
		}
	}
	for _, problem := range s.Problems {
		b.WriteString("\n" + problem + "\n")
	}
	return b.String()
}
