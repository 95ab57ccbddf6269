// Package trainings finds the trainings of a run: what each has written, with which parameters, and
// how it has ended. DESIGN.md explains its rules.
package trainings

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"math"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/fsm/spec"
)

// process is the record of one Python program in runs.ProcessesFile. The job can write anything
// there. Times are in Unix seconds.
type process struct {
	ID, Parent   string
	Began, Ended float64
	Rank, World  int
	// Local is set if it is known to train without other machines.
	Local bool

	// Program is the name of its script, Place is the script's path, and Command has its arguments.
	// Digest covers what else may affect it, such as its config files.
	Program, Place, Command, Digest string
	// Inline is set for code in the command line, and for the scripts of installed packages.
	Inline bool
	// Values are from its own parser if Parsed is set, and otherwise guessed from Command. Configs
	// has those of its W&B runs, by journal.
	Values  []spec.Parameter
	Parsed  bool
	Configs map[string][]spec.Parameter

	// Streams holds the files that its output reaches, of which Stdout and Stderr are no copies.
	// Sizes has their sizes at its end. Filters holds the IDs of the processes on the way.
	Streams        []stream
	Stdout, Stderr string
	Sizes          map[string]int64
	Filters        []string
	// Anchors are early lines of its output, for the streams whose offset is unknown.
	Anchors  []string
	AnchorAt float64 `json:"anchor_at"`
	// Files holds the logs and checkpoints that it has opened.
	Files   map[string]opening
	hasLogs bool // among them
	// Reads holds those that it has read before it began to train.
	Reads map[string]bool

	// Scores is set once it has printed something like a score, and Counts once it has also printed
	// two epochs or steps. Pooled is set if several of its workers have done so at the same time.
	Scores, Counts, Pooled bool
	// Stepped is set once an optimizer has taken a step, and Loaded if that followed a checkpoint.
	Stepped, Loaded bool

	Code  int
	Error string
	// Killed is set if a later process has found it gone, which also follows if it was Replaced by
	// another program. Expected is set if its script seems to handle its failure.
	Killed, Replaced, Expected bool
}

// stream is a file that receives output, with its size when the process began, or -1.
type stream struct {
	File string
	From int64
}

// opening is the size that a file had, and the time, when a process began to write to it.
type opening struct {
	From int64
	At   float64
	// Late is set if the process had begun to train, so that the file is no cache of its data.
	Late bool
}

// activity is how much a process looks like a training.
type activity int

const (
	silent activity = iota
	writesLogs
	printsScores
	countsEpochs
	takesSteps
)

func (p *process) activity() activity {
	switch {
	case p.Stepped:
		return takesSteps
	case p.Counts:
		return countsEpochs
	case p.Scores:
		return printsScores
	case p.hasLogs:
		return writesLogs
	}
	return silent
}

func (p *process) end() float64 { return cmp.Or(p.Ended, math.Inf(1)) }

func (p *process) overlaps(o *process) bool { return p != o && p.Began < o.end() && o.Began < p.end() }

// loads reports whether p has read a checkpoint that another process had written while it trained.
func (p *process) loads(o *process) bool {
	for name := range p.Reads {
		if o.Files[name].Late && !formats.Holds(name) && o.Began < p.Began {
			return true
		}
	}
	return false
}

func (p *process) hasFailed() bool { return p.Code != 0 || (p.Killed && !p.Replaced) }

// Limits of a processList.
const (
	maxProcesses = 500
	maxStreams   = 32
	maxFiles     = 1000     // per process
	maxRecords   = 64 << 20 // bytes
	maxLine      = 64 << 10
)

// processList holds the processes of an attempt in the order of their starts.
type processList struct {
	all    []*process
	byID   map[string]*process
	exits  []*exit
	offset int64
	// omitted is set if a process that may have trained did not fit.
	omitted bool
}

// read adds the complete lines that follow those of the previous call.
func (l *processList) read(file io.ReaderAt, size int64) error {
	if size <= l.offset {
		return nil
	}
	lines := bufio.NewReaderSize(io.NewSectionReader(file, l.offset, min(size, maxRecords)-l.offset), maxLine)
	for {
		line, err := lines.ReadSlice('\n')
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return err
		}
		l.offset += int64(len(line))
		l.add(line)
	}
}

func (l *processList) add(line []byte) {
	var news struct {
		process
		Exit *exit // as in programs.Line
	}
	if json.Unmarshal(line, &news) != nil || len(news.Streams) > maxStreams {
		return
	}
	switch p := l.byID[news.ID]; {
	case news.Exit != nil:
		l.addExit(news.Exit)
	case p != nil && len(p.Files)+len(p.Reads) > maxFiles && len(news.Files)+len(news.Reads) > 0:
	case p != nil:
		if news.Values != nil { // decoding would overwrite the list that a training has
			p.Values = nil
		}
		_ = json.Unmarshal(line, p) // it has succeeded above
		for name := range news.Files {
			p.hasLogs = p.hasLogs || formats.Holds(name)
		}
	case news.Began > 0 && l.makeRoom():
		l.all = append(l.all, &news.process)
		l.byID[news.ID] = &news.process
	}
}

// makeRoom drops the newest of the least active processes that have ended, if the list is full.
func (l *processList) makeRoom() bool {
	if len(l.all) < maxProcesses {
		return true
	}
	least := takesSteps + 1
	at := -1
	for i, p := range slices.Backward(l.all) {
		worth := p.activity()
		switch {
		case p.Rank > 0:
			worth = silent
		case p.hasFailed() && !p.Expected:
			worth = max(worth, writesLogs)
		}
		if p.Ended > 0 && worth < least {
			least = worth
			at = i
		}
		if least == silent {
			break
		}
	}
	l.omitted = l.omitted || least >= countsEpochs
	if at >= 0 {
		delete(l.byID, l.all[at].ID)
		l.all = slices.Delete(l.all, at, at+1)
	}
	return at >= 0
}

// ancestors returns the Python programs that have led to a process, nearest first.
func (l *processList) ancestors(p *process) (list []*process) {
	for parent := l.byID[p.Parent]; parent != nil && parent.Began < p.Began; parent = l.byID[p.Parent] {
		list = append(list, parent)
		p = parent
	}
	return list
}

// leaders returns copies of the processes that may be trainings, each with the files of its
// helpers. Launchers, further ranks and the filters of pipelines are none.
func (l *processList) leaders() (list []*process) {
	launches := map[*process]bool{}
	filters := map[string]bool{}
	for _, p := range l.all {
		for _, id := range p.Filters {
			filters[id] = true
		}
		for _, parent := range l.ancestors(p) {
			isPeer := !p.Inline && p.activity() >= parent.activity()
			if (isPeer || p.activity() >= countsEpochs) && !parent.Stepped && p.Rank == 0 {
				launches[parent] = true
			}
		}
	}
	leaderOf := map[string]*process{}
	for _, p := range l.all {
		leader := leaderOf[p.Parent]
		if launches[p] || p.Rank > 0 || (filters[p.ID] && !p.Stepped) {
			leaderOf[p.ID] = leader
			continue
		}
		if leader == nil {
			leader = new(*p)
			leader.Files = map[string]opening{}
			leader.Reads = maps.Clone(p.Reads)
			list = append(list, leader)
		}
		leaderOf[p.ID] = leader
		for name, opened := range p.Files {
			leader.Files[name] = cmp.Or(leader.Files[name], opened)
		}
	}
	return list
}

// cause returns the error behind a failure. A launcher only reports that one of its ranks has
// failed, and kills the others.
func (l *processList) cause(p *process) string {
	first := p
	for _, o := range l.all {
		isSibling := o.Parent == p.Parent && o.Rank > 0 && o.overlaps(p)
		isRank := o.World > 0 && (o.Parent == p.ID || isSibling)
		if isRank && o.Error != "" && (first.Error == "" || o.end() < first.end()) {
			first = o
		}
	}
	return first.Error
}
