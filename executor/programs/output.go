package programs

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/executor/lib/proc"
)

// measure notes the sizes of the files that a program's output reaches.
func (o *Observer) measure(p *process) {
	const maxFiles = 16
	t := tracer{Observer: o, sizes: map[string]int64{}}
	t.follow(p, "fd/1")
	stdout := t.first
	t.follow(p, "fd/2")
	stat, err := p.Dir().Stat()
	if err != nil || !p.SameImage(stat) {
		return // the sizes may be those after the next command
	}
	p.filters = t.filters
	p.record.Began = cmp.Or(p.record.Began, seconds(time.Now()))
	p.record.CPU = float64(stat.Ticks) * proc.Tick.Seconds()
	p.record.Stdout = stdout
	for name, size := range t.sizes {
		span, known := p.record.Output[name]
		if !known || size < span.Seen { // tee may truncate it only now
			span.From = size
		}
		if span.Seen = size; known || len(p.record.Output) < maxFiles {
			p.record.Output[name] = span
		}
	}
}

// tracer follows output through pipes.
type tracer struct {
	*Observer
	sizes   map[string]int64 // of the files that it reaches
	first   string           // among them
	filters []proc.ID        // the processes on the way
}

func (t *tracer) reach(name string) {
	t.sizes[name] = t.size(name)
	t.first = cmp.Or(t.first, name)
}

func (t *tracer) follow(p *process, fd string) {
	target := p.Dir().Link(fd)
	if isFile := strings.HasPrefix(target, "/") && !strings.HasPrefix(target, "/dev/pts/"); isFile || target == "" {
		if name := t.job.Locate(target); name != "" {
			t.reach(name)
		}
		return
	}
	next := t.readerOf(p, target)
	if next == nil { // the supervisor or a container's runtime passes it on
		t.reach(OutputName)
		return
	}
	if slices.Contains(t.filters, next.ID) {
		return
	}
	t.filters = append(t.filters, next.ID)
	t.follow(next, "fd/1")
	if next.Name == "tee" {
		t.follow(next, "fd/3")
	}
}

// readerOf returns the process that has a pipe as its input, or else the writer's parent, or nil.
func (o *Observer) readerOf(writer *process, target string) *process {
	for _, p := range o.known {
		if p.input == target && strings.HasPrefix(target, "pipe:") {
			return p
		}
	}
	if parent := o.known[writer.Parent]; parent != nil && !parent.isIgnored {
		return parent
	}
	return nil
}

// size returns the size of a file, or 0 if it is gone.
func (o *Observer) size(name string) int64 {
	info, err := o.job.Output.Stat()
	if name != OutputName {
		info, err = o.job.Dir.Stat(name)
	}
	if err != nil {
		return 0
	}
	return info.Size()
}

// awaitFilters briefly lets a pipeline pass on what a program has flushed at its exit.
func (p *process) awaitFilters() {
	deadline := time.Now().Add(50 * time.Millisecond)
	for _, id := range p.filters {
		for time.Now().Before(deadline) {
			if stat, _ := id.Dir().Stat(); stat.State != 'R' && stat.State != 'D' {
				break
			}
			time.Sleep(time.Millisecond)
		}
	}
}
