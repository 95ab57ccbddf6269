package metrics

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/cluster/runs/metrics/history"
	"github.com/deveronica/cvlab/fsm/message"
)

// History is the training of which a Run is the latest attempt.
type History struct {
	Series []Series
	// Attempts holds the numbers of the attempts that it includes, newest first.
	Attempts []int
	// Continuation is Undecided for a Run without a past.
	Continuation history.Continuation
	// Scale compares the progress of the attempt with that of its past.
	Scale history.Scale
	// EarlierEpochs is the number of epochs before the first one that the attempt has printed, if
	// it counts them from the start of its process.
	EarlierEpochs float64
	// Printed is set if the series are from the output because the files lack the earlier attempts.
	Printed bool
	// Warnings name the evaluations that no attempt has logged, and the partial series.
	Warnings []message.Message
	// HasGap is set if there are such evaluations.
	HasGap bool
	// Rewound is set if the attempt has replaced several evaluations that precede its save.
	Rewound bool
}

// junction is a history before its series are chosen and named.
type junction struct {
	entries      []*entry
	continuation history.Continuation
	pairs        []history.Pair
	seams        []history.Seam
	rewound      bool
	cutShort     string // a series whose seam hides a gap, in this attempt or an earlier one
}

// Describe tells the Run which attempt it reads, and what is known about that attempt's start.
func (r *Run) Describe(a Attempt, start history.Start) {
	r.mu.Lock()
	defer r.mu.Unlock()
	sameSave := cmp.Compare(start.Saved, r.start.Saved) == 0 && start.Offered == r.start.Offered
	if a != r.attempt || !sameSave || start.Known != r.start.Known {
		r.attempt = a
		r.start = start
		r.version++
	}
}

// History returns the series of the attempt together with those of its past.
func (r *Run) History() (History, error) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	cached := r.history.Load()
	if cached == nil || cached.version != r.version {
		h, err := r.makeHistory()
		if err != nil {
			return History{}, fmt.Errorf("join the attempts: %w", err)
		}
		cached = &versionedHistory{h, r.version}
		r.history.Store(cached)
	}
	h := cached.History
	h.Series = slices.Clone(h.Series)
	return h, nil
}

type versionedHistory struct {
	History
	version uint64
}

func (r *Run) makeHistory() (History, error) {
	j, err := r.join(false)
	if err != nil {
		return History{}, err
	}
	h := History{Attempts: []int{r.attempt.Number}, Continuation: j.continuation, Printed: j.filesLackPast(), Rewound: j.rewound}
	if r.past != nil {
		var took float64
		for _, a := range r.past.Attempts {
			took += a.Ended - a.Began
		}
		h.Scale = history.ScaleOf(j.pairs, time.Duration(took*float64(time.Second)))
	}
	for i, p := range j.pairs {
		if p.Named {
			h.EarlierEpochs = j.seams[i].Steps
		}
	}
	h.Series = r.named(j.entries, h.Printed)
	for i := range h.Series {
		s := &h.Series[i]
		for _, x := range s.spans {
			s.File = x.File
			h.Attempts = append(h.Attempts, x.Attempt)
		}
	}
	slices.SortFunc(h.Attempts, func(a, b int) int { return b - a })
	h.Attempts = slices.Compact(h.Attempts)
	gap, err := r.skippedNote(h.Series)
	if gap.IsZero() && j.cutShort != "" && !h.Printed {
		gap = message.New("metrics.cut_short", "metric", j.cutShort)
	}
	h.HasGap = !gap.IsZero()
	h.Warnings = slices.DeleteFunc([]message.Message{gap, markPartial(h.Series, r.attempt.Number)}, message.Message.IsZero)
	return h, err
}

// join joins the attempt's series with those of its past. The caller holds mu.
func (r *Run) join(superseded bool) (junction, error) {
	own := r.entries()
	if r.past == nil {
		return junction{entries: own}, nil
	}
	matches, logs := match(r.past.entries(), own)
	read := curveReader{run: r}
	j := junction{pairs: make([]history.Pair, len(matches))}
	printsPositions := slices.ContainsFunc(r.past.Entries, func(e pastEntry) bool { return e.File == outputFile && e.Counter == "" })
	for i := range matches {
		m := &matches[i]
		if r.replacesSummary(*m) {
			m.past = nil
		}
		e := cmp.Or(m.own, m.past)
		p := history.Pair{Log: cmp.Or(logs[e.latestOf], e.latestOf), Named: e.Key == epochsKey, Result: formats.Worth(e.Key) <= 1}
		p.Role = roleOf(e.Key)
		p.Printed = e.File == outputFile
		if m.past != nil {
			p.Before = read.curve(&m.past.Series, timeOf(&m.past.Series))
			p.RowsBefore = m.past.rows
			p.Shift = m.past.shift
			p.UnplacedBefore = m.past.unplaced
		}
		if m.own != nil {
			p.After = read.curve(&m.own.Series, timeOf(&m.own.Series))
			p.RowsAfter = m.own.rows
			p.UnplacedAfter = m.own.unplaced
		}
		if isUnplaced := p.RowsBefore != "" && p.RowsAfter != ""; isUnplaced && printsPositions && p.Printed && !r.isRuled(e) {
			p.UnplacedAfter = p.After.Len
		}
		// The epochs are unknown if the output is not read.
		p.Named = p.Named && r.sources[outputFile] != nil
		j.pairs[i] = p
	}
	start := r.fullStart(superseded)
	j.continuation = history.Decide(j.pairs, start)
	mayContinue := j.continuation == history.Undecided && start.Offered
	hasResults := slices.ContainsFunc(j.pairs, func(p history.Pair) bool { return p.Result && p.After.Len > 0 })
	// The next attempt may append to the abandoned rows, and needs them to renumber its own.
	passesOn := superseded && !start.Offered && !hasResults
	if j.continuation == history.Continued || mayContinue || passesOn {
		j.seams = history.Join(j.pairs, start)
		j.cutShort = r.past.CutShort
	} else {
		j.seams = history.Abandon(j.pairs)
	}
	for i, m := range matches {
		e, err := r.joinEntry(m, j.seams[i], &read)
		if err != nil {
			return j, err
		}
		j.entries = append(j.entries, e)
		if !j.pairs[i].Role.Evaluates() {
			continue
		}
		if step, found := j.seams[i].SkippedLast(j.pairs[i], j.pairs, start); found {
			e.skippedLast = []float64{step}
		}
		if j.continuation != history.Continued {
			continue
		}
		j.rewound = j.rewound || j.seams[i].Rewinds(j.pairs[i], start)
		hasGap := j.seams[i].HidesGap(j.pairs[i], j.pairs, start) || j.seams[i].LacksBeginning(j.pairs[i], j.pairs, start)
		if hasGap && e.File != outputFile {
			j.cutShort = e.Key
		}
	}
	j.entries = slices.DeleteFunc(j.entries, func(e *entry) bool { return len(e.parts) == 0 })
	j.entries = append(j.entries, slices.DeleteFunc(own, func(e *entry) bool { return e.File != SystemFile })...)
	slices.SortStableFunc(j.entries, func(a, b *entry) int { return compareFiles(a.File, b.File) })
	return j, read.err
}

// fullStart returns r.start, with what the past knows.
func (r *Run) fullStart(superseded bool) history.Start {
	start := r.start
	start.Superseded = superseded
	start.FirstSteps = map[float64]float64{r.attempt.Began: r.timeline.firstStep}
	for _, a := range r.past.Attempts {
		start.Began = append(start.Began, a.Began)
		start.FirstSteps[a.Began] = a.FirstStep
		if a.Began <= start.Saved {
			start.Rests = a.Rests
		}
	}
	start.Began = append(start.Began, r.attempt.Began)
	return start
}

// timeOf returns how to estimate the time of a series' step.
func timeOf(s *Series) stepTime {
	if countsBatches := s.Stepped && s.All.From > 1; countsBatches {
		return clock.reached
	}
	return clock.estimate
}

// joinEntry returns the entry that consists of the kept past of a series and its new points.
func (r *Run) joinEntry(m matched, seam history.Seam, read *curveReader) (*entry, error) {
	if seam == (history.Seam{}) && m.own != nil {
		return m.own, nil
	}
	first := cmp.Or(m.past, m.own) // it has given the series its name
	e := &entry{of: first.of, latestOf: cmp.Or(m.own, m.past).latestOf, rows: first.rows, shift: first.shift, Series: Series{Key: first.Key, File: first.File}}
	e.unplaced = min(first.unplaced, seam.Keep)
	if m.past == nil {
		e.unplaced = max(0, m.own.unplaced-max(seam.Skip, seam.Placed))
	}
	goesOnPlaced := m.own != nil && m.own.rows == "" && seam.Skip < int64(m.own.All.N)
	if getsPositions := seam.Placed > 0 || goesOnPlaced; getsPositions && e.rows != "" {
		e.rows = ""
		e.unplaced = seam.Keep
	}
	add := func(from *entry, lo, hi int64, shift history.Seam) error {
		if from == nil || lo >= min(hi, int64(from.All.N)) {
			return nil
		}
		e.Unsorted = e.Unsorted || from.Unsorted
		if getsPositions := e.rows == "" && from.rows != ""; !getsPositions {
			e.erratic = e.erratic || from.erratic
			e.Stepped = e.Stepped || from.Stepped
		}
		e.extremes = append(e.extremes, from.extremes...)
		at := int64(0)
		for _, x := range from.spans {
			switch n, last := min(hi, at+x.N)-max(lo, at), len(e.spans)-1; {
			case n <= 0:
			case last >= 0 && e.spans[last].Attempt == x.Attempt:
				e.spans[last].N += n
			default:
				e.spans = append(e.spans, span{x.Attempt, x.File, n})
			}
			at += x.N
		}
		return r.extendBy(&e.Series, from.parts, lo, hi, shift)
	}
	shift := history.Seam{Steps: seam.Steps, Epochs: seam.Epochs}
	if err := add(m.past, 0, seam.Keep, history.Seam{}); err != nil {
		return nil, err
	}
	if err := add(m.own, seam.Skip, seam.Placed, seam); err != nil {
		return nil, err
	}
	if err := add(m.own, seam.Skip, seam.Rows, shift); err != nil {
		return nil, err
	}
	if seam.Rows > 0 {
		e.rows = ""
		e.unplaced = int64(e.All.N)
		shift = history.Seam{}
		e.erratic, e.Stepped = false, false
	}
	if err := add(m.own, max(seam.Skip, seam.Placed, seam.Rows), math.MaxUint32, shift); err != nil {
		return nil, err
	}
	curve := read.curve(&e.Series, clock.estimate)
	for i := range min(curve.Len, headSize) {
		e.head.see(curve.At(i).Value)
	}
	return e, nil
}

// filesLackPast reports whether the metrics files have only the values of the latest attempt, as a
// table does that is written at the end, while the output has those of all.
func (j *junction) filesLackPast() bool {
	var fromOutput, logged *entry
	for _, e := range j.entries {
		best := &logged
		switch {
		case e.File == SystemFile || formats.Worth(e.Key) > 1:
			continue
		case e.File == outputFile:
			best = &fromOutput
		case e.spans[0].Attempt != e.spans[len(e.spans)-1].Attempt:
			return false
		}
		if *best == nil || formats.Worth(e.Key) < formats.Worth((*best).Key) {
			*best = e
		}
	}
	if fromOutput == nil || logged == nil || len(fromOutput.spans) < 2 {
		return false
	}
	own := fromOutput.spans[len(fromOutput.spans)-1]
	n := int64(logged.All.N)
	return logged.spans[0].Attempt == own.Attempt && n > 1 && n >= own.N-1 && n <= own.N
}
