package metrics

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/cluster/runs/metrics/history"
	"github.com/deveronica/cvlab/executor/lib/proc"
)

// Attempt identifies the attempt of a Run. Its times are Unix times in seconds.
type Attempt struct {
	Number int     `json:"number"`
	Began  float64 `json:"began"`
	Ended  float64 `json:"ended"`
}

// past is a copy of the history of the attempt that a Run continues. It has all series, also those
// that the history does not show, because names and sources are chosen only after the join.
type past struct {
	// Tag is the one that Continue received.
	Tag      string        `json:"tag"`
	Attempts []pastAttempt `json:"attempts"` // oldest first
	Entries  []pastEntry   `json:"entries"`
	// FromZero is set if the output counts epochs from 0, which only the first attempt shows.
	FromZero bool `json:"from_zero,omitempty"`
	// Forms is as in formats.Findings, and sorted.
	Forms []string `json:"forms,omitempty"`
	// Placed and Strides are as in formats.Findings.
	Placed  bool            `json:"placed,omitempty"`
	Strides formats.Strides `json:"strides,omitzero"`
	// Occasional is as in the printed.Earlier with which the outputs were read.
	Occasional bool `json:"occasional,omitempty"`
	// CutShort is as in junction.
	CutShort string `json:"cut_short,omitempty"`
	// Partial is set if some files of the earlier attempts could not be read.
	Partial bool `json:"partial,omitempty"`
	// Boot is as in index.
	Boot string `json:"boot"`
}

type pastAttempt struct {
	Attempt
	Rests     []history.Rest `json:"rests,omitempty"`
	FirstStep float64        `json:"first_step,omitempty"`
}

// pastEntry is the stored form of an entry. Its column is in the past's directory.
type pastEntry struct {
	key
	File     string    `json:"file"`
	Of       string    `json:"of"`
	LatestOf string    `json:"latest_of"`
	Shift    float64   `json:"shift,omitempty"` // see history.Pair
	Clock    clock     `json:"clock,omitempty"`
	Spans    []span    `json:"spans"`
	Extremes []extreme `json:"extremes,omitempty"`
}

// span is the part of a series that one attempt has logged.
type span struct {
	Attempt int    `json:"attempt"`
	File    string `json:"file"`
	N       int64  `json:"n"`
}

func (r *Run) pastDir() string { return filepath.Join(r.cache, "past") }

// PastTag returns the tag of the last call of Continue, or "" if the attempt has since shown that
// its past was misread. complete is false if that call is worth repeating.
func (r *Run) PastTag() (tag string, complete bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if r.past == nil {
		return "", false
	}
	if r.past.Occasional != r.isOccasional() {
		return "", !r.past.Partial
	}
	return r.past.Tag, !r.past.Partial
}

// Continue makes the history of an earlier attempt the past of r. The copy is independent of that
// Run, its files and its machine. partial says that some of its files could not be read.
func (r *Run) Continue(earlier *Run, tag string, partial bool) error {
	r.updating.Lock()
	defer r.updating.Unlock()
	dir := r.pastDir() + ".new"
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o700)); err != nil {
		return fmt.Errorf("copy the history: %w", err)
	}
	p, err := earlier.copyHistory(dir)
	if err == nil {
		p.Tag = tag
		p.Partial = p.Partial || partial
		p.Boot = proc.BootID()
		err = writeIndex(dir, p)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("copy the history: %w", err), os.RemoveAll(dir))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.setPast(nil)
	if err := errors.Join(os.RemoveAll(r.pastDir()), os.Rename(dir, r.pastDir())); err != nil {
		return fmt.Errorf("copy the history: %w", err)
	}
	r.setPast(p)
	return nil
}

// loadPast reads the past from the cache, unless it is missing or damaged.
func (r *Run) loadPast() {
	p := new(past)
	if readIndex(filepath.Join(r.pastDir(), indexFile), p) != nil {
		return
	}
	boot := proc.BootID()
	for _, e := range p.Entries {
		c := column{dir: r.pastDir(), id: e.Column, n: e.N, checksum: e.Checksum}
		if c.reopen(p.Boot != boot) != nil {
			return
		}
	}
	if p.Boot != boot {
		p.Boot = boot
		_ = writeIndex(r.pastDir(), p) // otherwise they are verified again
	}
	r.setPast(p)
}

// setPast replaces the past. Its columns have negative numbers in r.columns.
func (r *Run) setPast(p *past) {
	for id := -1; r.columns[id] != nil; id-- {
		delete(r.columns, id)
	}
	r.past = p
	r.version++
	for i := 0; p != nil && i < len(p.Entries); i++ {
		k := &p.Entries[i].key
		r.columns[-k.Column] = &column{dir: r.pastDir(), id: k.Column, n: k.N}
	}
}

// entries returns the series of the past.
func (p *past) entries() []*entry {
	list := make([]*entry, len(p.Entries))
	for i := range p.Entries {
		x := &p.Entries[i]
		e := &entry{of: x.Of, latestOf: x.LatestOf, head: x.Head, rows: x.Counter, shift: x.Shift}
		e.Series = Series{Key: x.Name, File: x.File, Unsorted: x.Unsorted, erratic: x.Erratic, Stepped: x.Stepped, extremes: x.Extremes, spans: x.Spans}
		e.unplaced = x.Unplaced
		e.extend(part{column: -x.Column, n: x.N, clock: x.Clock}, &x.All.Bucket, x.Trail)
		list[i] = e
	}
	return list
}

// copyHistory writes the columns of r's history into dir, and returns their index.
func (r *Run) copyHistory(dir string) (*past, error) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	j, err := r.join(true)
	if err != nil {
		return nil, err
	}
	output := cmp.Or(r.sources[outputFile], &source{})
	p := &past{FromZero: output.FromZero, Forms: union(output.Forms), Placed: output.Placed}
	p.Strides = output.Strides
	p.Occasional = r.isOccasional()
	if r.past != nil {
		p.Strides = cmp.Or(p.Strides, r.past.Strides)
		p.Forms = union(p.Forms, r.past.Forms)
		p.Placed = p.Placed || r.past.Placed
	}
	if r.past != nil && j.continuation != history.StartedOver {
		p.Attempts = slices.Clone(r.past.Attempts)
		p.Partial = r.past.Partial
		p.FromZero = p.FromZero || r.past.FromZero
	}
	p.CutShort = j.cutShort
	p.Attempts = append(p.Attempts, pastAttempt{r.attempt, r.timeline.rests, r.timeline.firstStep})
	for _, e := range j.entries {
		if e.File == SystemFile {
			continue
		}
		x := pastEntry{key: key{Name: e.Key, Column: len(p.Entries) + 1}, File: e.File, Of: e.of, LatestOf: e.latestOf, Spans: e.spans}
		if err := r.copyEntry(e, &x, &column{dir: dir, id: x.Column}); err != nil {
			return nil, err
		}
		x.Counter = e.rows
		x.Stepped = e.Stepped
		x.Shift = cmp.Or(e.parts[len(e.parts)-1].steps, e.shift)
		x.Unplaced = e.unplaced
		x.Extremes = slices.DeleteFunc(slices.Clone(e.extremes), func(x extreme) bool { return x.Value != e.All.Min && x.Value != e.All.Max })
		p.Entries = append(p.Entries, x)
	}
	return p, nil
}

// copyEntry copies the points of an entry to a column, and joins the clocks of its parts.
func (r *Run) copyEntry(e *entry, to *pastEntry, into *column) error {
	for _, p := range e.parts {
		c, err := r.column(p)
		for from := p.skip; err == nil && from < p.n; from += maxWaiting {
			var points []formats.Point
			err = c.scan(from, min(from+maxWaiting, p.n), func(x formats.Point) { points = append(points, x) })
			for i := range min(int64(len(points)), e.unplaced-to.N) {
				points[i].Counter = "rows" // columns do not store it
			}
			if err == nil {
				to.Clock = to.Clock.extended(p, points, r.attempt.Began)
				to.sum(points)
				err = into.append(points)
				to.Checksum = into.checksum
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// extended returns the clock with the sightings of a part that concern some of its points. Points
// before the part's first sighting are spread over the time since began.
func (c clock) extended(p part, points []formats.Point, began float64) clock {
	first := points[0].Step - p.steps
	last := points[len(points)-1].Step - p.steps
	if len(p.clock) == 0 || !math.IsNaN(points[0].Wall) {
		return c
	}
	own := p.clock
	if own[0].Step > first && began > 0 && began < own[0].At {
		gap := (last - first) / max(1, float64(len(points)-1))
		own = slices.Insert(slices.Clone(own), 0, sighted{Step: first - gap, At: began, Guessed: true})
	}
	add := func(s sighted) {
		if s.Step += p.steps; formats.Finite(s.At) && (len(c) == 0 || c[len(c)-1].Step < s.Step) {
			c = append(c, s)
		}
	}
	edge := func(step float64) sighted {
		if i := own.after(step); i < len(own) && own[i].Step == step {
			return own[i]
		}
		return sighted{Step: step, At: own.estimate(step), Guessed: math.IsNaN(own.at(step))}
	}
	add(edge(first))
	for _, s := range own[own.after(first):max(own.after(first), own.after(last))] {
		add(s)
	}
	add(edge(last))
	return c
}
