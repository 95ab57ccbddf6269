package metrics

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"math"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/cluster/runs/metrics/history"
	"github.com/deveronica/cvlab/executor/lib/outlog"
)

// Journal is implemented by the Files of an attempt whose clocks can be kept with its files, so
// that they outlive the cache and the machine.
type Journal interface {
	// Record appends a line to runs.ClockFile, if the attempt runs on this machine.
	Record(line []byte)
}

// timeline holds what runs.SavesFile and runs.ClockFile say about when an attempt wrote what.
type timeline struct {
	offsets     map[string]int64 // of those two files
	marks       map[string][]mark
	rests       []history.Rest
	firstStep   float64            // see history.Start
	recorded    map[string]float64 // the time of the latest line of runs.ClockFile, by file
	replaced    map[string]bool    // see source.Replaced
	overwritten map[string]bool    // see Run.Overwritten
}

func newTimeline() timeline {
	return timeline{
		offsets: map[string]int64{}, marks: map[string][]mark{}, recorded: map[string]float64{},
		replaced: map[string]bool{}, overwritten: map[string]bool{},
	}
}

// mark says that the bytes of a file up to end were written by the given time.
type mark struct {
	end int64
	at  float64
}

// timelineEntry is a line of runs.SavesFile or runs.ClockFile.
type timelineEntry struct {
	history.Rest
	// First is the time of the first optimizer step of a process.
	First float64 `json:"first,omitempty"`
	// Files holds the size and the modification time of the output and of the metrics files.
	Files map[string][2]float64 `json:"files,omitempty"`

	File        string `json:"file,omitempty"`
	Replaced    bool   `json:"replaced,omitempty"`
	Overwritten bool   `json:"overwritten,omitempty"`
	sighted
}

// Limits of what is read of a timeline, which the job can write.
const (
	maxTimeline     = 32 << 20 // bytes per file
	maxTimelineLine = 64 << 10
	maxMarks        = 1 << 20 // of the output, per read
)

// readTimeline reads the new lines of the timeline. A file that is unavailable adds none, since the
// values matter more than their times.
func (r *Run) readTimeline(ctx context.Context) {
	var entries []timelineEntry
	for _, name := range []string{runs.SavesFile, runs.ClockFile} {
		f, err := r.files.Open(ctx, name)
		if err != nil {
			continue
		}
		from := r.timeline.offsets[name]
		lines := bufio.NewReaderSize(io.NewSectionReader(f, from, max(0, min(f.Size, maxTimeline)-from)), maxTimelineLine)
		for line, err := lines.ReadSlice('\n'); err == nil; line, err = lines.ReadSlice('\n') {
			r.timeline.offsets[name] += int64(len(line))
			var e timelineEntry
			if json.Unmarshal(line, &e) == nil && (e.Replaced || e.Overwritten || r.selection.Covers(max(e.Since, e.First, e.At))) {
				entries = append(entries, e)
			}
		}
		f.Close()
	}
	if len(entries) > 0 {
		r.addTimeline(entries)
	}
}

func (r *Run) addTimeline(entries []timelineEntry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := &r.timeline
	seen := map[string][]sighted{}
	for _, e := range entries {
		switch last := len(t.rests) - 1; {
		case e.Replaced:
			t.replaced[e.File] = true
		case e.Overwritten:
			t.overwritten[e.File] = true
		case e.First > 0:
			t.firstStep = cmp.Or(t.firstStep, e.First)
		case e.File != "":
			seen[e.File] = append(seen[e.File], e.sighted)
		case last >= 0 && t.rests[last].Since == e.Since:
			t.rests[last].Until = max(t.rests[last].Until, e.Until)
		case e.Since > 0:
			t.rests = append(t.rests, e.Rest)
		}
		for name, stat := range e.Files {
			if m, list := (mark{int64(stat[0]), stat[1]}), t.marks[name]; len(list) == 0 || list[len(list)-1] != m {
				t.marks[name] = append(list, m)
			}
		}
	}
	for name, list := range seen {
		if len(r.clocks) < formats.MaxKeys {
			r.clocks[name] = r.clocks[name].with(list...)
		}
	}
	r.version++
}

// outputMarks returns when the output from an offset to its end was written. It returns nil for
// attempts of releases that did not record this.
func (r *Run) outputMarks(ctx context.Context, end mark, from int64) []mark {
	f, err := r.files.Open(ctx, runs.OutputTimes)
	if err != nil {
		return nil
	}
	defer f.Close()
	sampled, err := outlog.ReadTimes(f, f.Size, outlog.Gap{}, from, maxMarks)
	if err != nil {
		return nil
	}
	marks := make([]mark, 0, len(sampled)+1)
	for _, m := range sampled {
		if m.End <= end.end {
			marks = append(marks, mark{m.End, Seconds(m.At)})
		} else if r.selection.Output.File != "" {
			end.at = min(end.at, Seconds(m.At))
			break
		}
	}
	marks = append(marks, end)
	samples := len(marks)
	// The hooks' sizes include the output's gap, so they count only where the samples agree.
	for _, m := range r.timeline.marks[runs.Output] {
		i, _ := slices.BinarySearchFunc(marks[:samples], m.end, func(s mark, end int64) int { return cmp.Compare(s.end, end) })
		if i < samples && marks[i].at-m.at < 2*outlog.SampleInterval.Seconds() {
			marks = append(marks, m)
		}
	}
	slices.SortStableFunc(marks, func(a, b mark) int { return cmp.Or(cmp.Compare(a.end, b.end), cmp.Compare(a.at, b.at)) })
	return marks
}

// Seconds converts a time to the form that points have. The zero time becomes NaN.
func Seconds(t time.Time) float64 {
	if t.IsZero() {
		return math.NaN()
	}
	return float64(t.UnixMicro()) / 1e6
}

// sight notes when the last step of a file without timestamps was written.
func (r *Run) sight(s *source, written time.Time, complete bool) {
	seen := s.seen
	s.seen = nil
	last, untimed := s.lastUntimed()
	if !untimed {
		return
	}
	now := sighted{Step: last, At: Seconds(written)}
	r.mu.Lock()
	c := r.clocks[s.File].with(append(seen, now)...)
	r.clocks[s.File] = c
	r.version++
	r.mu.Unlock()
	// The final time is that of the file. Later lines are spaced like the sightings that stay.
	if isDue := now.At-r.timeline.recorded[s.File] > (now.At-c[0].At)/maxSighted; isDue && !complete {
		r.timeline.recorded[s.File] = now.At
		r.record(timelineEntry{File: s.File, sighted: now})
	}
}

func (r *Run) record(e timelineEntry) {
	journal, is := r.files.(Journal)
	isResponsible := !r.selection.isPartial() || e.Overwritten // the whole Run does not read every log
	if line, err := json.Marshal(e); is && err == nil && isResponsible {
		journal.Record(append(line, '\n'))
	}
}

// lastUntimed returns the highest last step of a file's series, if none of them has timestamps.
func (s *source) lastUntimed() (last float64, untimed bool) {
	last = math.Inf(-1)
	for i := range s.Keys {
		if !math.IsNaN(s.Keys[i].All.Wall) {
			return 0, false
		}
		if s.Keys[i].Name != epochsKey {
			last = max(last, s.Keys[i].All.To)
		}
	}
	return last, formats.Finite(last)
}

// clockCounts reports whether the file's clock counts the steps of a series. It follows the highest
// step, but each split may count its own rows, and mmengine counts validations in epochs.
func (s *source) clockCounts(k *key) bool {
	top := k
	for i := range s.Keys {
		if o := &s.Keys[i]; o.All.To > top.All.To && o.Name != epochsKey {
			top = o
		}
	}
	return top.Counter == k.Counter && (k.Stepped || !top.Stepped || k.N == 1)
}
