package programs

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/proc"
)

// Job tells an Observer what to look at.
type Job struct {
	Main int // PID
	// RecordsMain asks for a record of the main process even if no other program runs.
	RecordsMain bool
	// Roots returns the processes from which all others descend.
	Roots func() []int
	// Ignores reports whether a process is no part of the command. Its children may be.
	Ignores func(proc.Stat) bool
	// Typed, if not nil, returns the arguments of a process before a wrapper changed them, or nil.
	Typed func(proc.Stat) []string
	// Sees, if not nil, is called for each process after an exec.
	Sees func(proc.Stat)
	// Dir is the run directory, and Output is the job's output.
	Dir    *os.Root
	Output *os.File
	// Account is the job's user, or nil for the caller's.
	Account *account.Account
	// Locate returns the name in Dir of a path that a process has open, or OutputName, or "".
	Locate func(path string) string
	// Records returns the destination of the lines. It is not called until there is one.
	Records func() (io.Writer, error)
}

// Observer follows the processes of a job. It is not safe for concurrent use.
type Observer struct {
	job      Job
	exits    *exits
	known    map[int]*process // by PID
	schedule schedule
	recorded int   // exits
	err      error // of the first write that has failed
}

// maxProcesses bounds the descriptors and the memory of an Observer.
const maxProcesses = 1000

// New returns an Observer, which the caller must close.
func New(job Job) *Observer {
	return &Observer{job: job, exits: newExits(), known: map[int]*process{}, schedule: newSchedule(time.Now())}
}

// Close records the programs that have ended since the last scan, and returns the first error.
func (o *Observer) Close() error {
	o.collect()
	for _, p := range o.known {
		if p.exit != nil {
			p.exit.stop()
		}
	}
	o.exits.close()
	return o.err
}

// Run scans until ctx ends, and then closes the Observer.
func (o *Observer) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return o.Close()
		case <-o.exits.wake:
			o.collect()
		case <-time.After(time.Until(o.schedule.next())):
			o.Scan()
			o.schedule.noteScan(time.Now())
		}
	}
}

// Scan finds new programs, and records those that have ended.
func (o *Observer) Scan() {
	for _, pid := range o.job.Roots() {
		o.visit(pid)
	}
	// This comes second, so that all predecessors of a new program end before it begins.
	o.collect()
	for _, p := range o.known {
		if p.record == nil {
			continue
		}
		r := p.record
		files := len(p.record.Output)
		o.measure(p)
		hasNews := !r.Running || len(r.Output) > files // tee may open its file late
		if hasNews && o.isWorthRecording(r) {
			r.Running = true
			o.write(r)
		}
	}
}

// visit updates what is known about a process and its descendants.
func (o *Observer) visit(pid int) {
	stat, err := proc.Of(pid).Stat()
	p := o.known[pid]
	if err != nil || stat.Exited() || (p == nil && len(o.known) >= maxProcesses) {
		return
	}
	if p == nil {
		p = &process{ID: stat.ID}
		o.known[pid] = p
	}
	if hasExecuted := p.ID == stat.ID && !p.SameImage(stat); hasExecuted {
		o.identify(p, stat)
		if o.job.Sees != nil {
			o.job.Sees(stat)
		}
	}
	for _, child := range proc.Of(pid).Children() {
		o.visit(child)
	}
}

// collect records the programs that have ended, and forgets all processes that have.
func (o *Observer) collect() {
	ended := slices.DeleteFunc(slices.Collect(maps.Values(o.known)), (*process).exists)
	now := time.Now()
	for _, p := range ended {
		if r := p.record; r != nil && (r.Running || o.isWorthRecording(r)) {
			r.Running = false
			r.Ended = seconds(now)
			o.finish(p)
			o.schedule.noteProgram(time.Duration((r.Ended - r.Began) * float64(time.Second)))
		}
		if p.exit != nil {
			p.exit.stop()
			o.schedule.changed = now
		}
		delete(o.known, p.PID)
	}
}

// isWorthRecording reports whether a program has run long enough. The threshold rises, which bounds
// the lines of an endless loop.
func (o *Observer) isWorthRecording(r *Record) bool {
	shortest := time.Duration(o.recorded-100) * time.Millisecond
	return o.job.RecordsMain && r.Began > 0 && r.Began < seconds(time.Now().Add(-shortest))
}

// finish completes the record of a program, and writes it.
func (o *Observer) finish(p *process) {
	r := p.record
	p.awaitFilters()
	for name, span := range r.Output {
		span.To = max(span.Seen, o.size(name))
		r.Output[name] = span
	}
	if p.exit != nil {
		r.Code, r.Signal = p.exit.wait()
	}
	o.write(r)
	o.recorded++
}

func (o *Observer) write(r *Record) {
	w, err := o.job.Records()
	if err == nil {
		err = json.NewEncoder(w).Encode(Line{r})
	}
	if err != nil {
		o.err = cmp.Or(o.err, fmt.Errorf("record the program %s: %w", r.Name, err))
	}
}

func seconds(t time.Time) float64 { return float64(t.UnixMicro()) / 1e6 }
