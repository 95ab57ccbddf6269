package metrics

import (
	"maps"
	"math"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/cluster/runs/metrics/history"
	"github.com/deveronica/cvlab/fsm"
)

// Pass is a part of a file in which the epochs count up once, or a run in an MLflow store.
type Pass struct {
	// Point is the index of its first point in the file.
	Point int64
	// Offset is where its first line of the output begins. Its heading lies between After and
	// there. End is where its last line with a position ends.
	Offset, After, End int64
	// First and Last are positions, and Advances counts the increases between them.
	First, Last float64
	Advances    int
	// Began and Ended are the times of those positions, or 0.
	Began, Ended float64
	// Sum is equal for passes with the same values.
	Sum uint32
	// ID and Name are those of an MLflow run.
	ID, Name string
}

// maxPasses is enough to notice that there are too many.
const maxPasses = fsm.MaxTrainings + 2

// passFinder finds the passes of a file. One series leads, because others may count differently:
// the first training loss, or else the first evaluation, or else any with epochs.
type passFinder struct {
	list     []Pass
	lead     string
	fitness  int // of the lead
	inEpochs bool
	known    map[string]int // the fitness of each series

	points   int64
	sum      uint32
	previous float64 // the position of the latest point
	drop     Pass    // where positions fell last; Sum is that of all points before
	leadEnd  int64   // of the lead's latest line
}

// add takes the next point of a file. In the output, its line begins at offset.
func (f *passFinder) add(name string, p *formats.Point, offset int64) {
	at := p.Epoch
	inEpochs := true
	if math.IsNaN(at) {
		at = p.Step
		inEpochs = false
	}
	if isPlaced := inEpochs || p.Counter == ""; isPlaced && formats.Finite(at) {
		if at < f.previous {
			f.drop = Pass{Point: f.points, Offset: offset, After: f.leadEnd, Sum: f.sum}
		}
		f.previous = at
		if f.fitness < fitLoss || (inEpochs && !f.inEpochs) {
			f.consider(name, Pass{Offset: offset, First: at, Last: at}, inEpochs)
		}
		if name == f.lead && inEpochs == f.inEpochs {
			f.follow(at, p.Wall)
			f.leadEnd, f.list[len(f.list)-1].End = p.Line.End, p.Line.End
		}
	}
	f.points++
	f.sum += math.Float32bits(float32(p.Value))
}

// consider makes a series the lead, if it is a better one and the first pass has just begun.
func (f *passFinder) consider(name string, first Pass, inEpochs bool) {
	if len(f.list) > 1 || (len(f.list) == 1 && f.list[0].Advances > 1) {
		return
	}
	fitness, isKnown := f.known[name]
	if !isKnown {
		fitness = fitnessOf(name)
		f.known[name] = fitness
	}
	isBetter := fitness > f.fitness || fitness == fitLoss
	if isBetter && (inEpochs || fitness > fitOther) {
		f.lead = name
		f.fitness = fitness
		f.inEpochs = inEpochs
		f.list = []Pass{first}
	}
}

// How well a series can lead.
const (
	unfit = iota
	fitOther
	fitScore
	fitLoss
)

func fitnessOf(name string) int {
	switch role := roleOf(name); {
	case role == history.TrainingLoss:
		return fitLoss
	case role.Evaluates():
		return fitScore
	case formats.Worth(name) <= formats.Worthless:
		return fitOther
	}
	return unfit
}

// follow takes the next position of the lead.
func (f *passFinder) follow(at, wall float64) {
	const jitter = 0.5 // between the fractional epochs of ranks
	n := len(f.list)
	current := &f.list[n-1]
	startsAgain := current.Advances > 0 && at <= math.Ceil(current.First) && at <= current.Last-jitter
	// A stray line, or a rank that lags by an epoch, only seems to start again.
	goesOn := n > 1 && at > f.list[n-2].Last && (current.Advances == 0 || f.list[n-2].Advances == 1)
	switch {
	case startsAgain && n < maxPasses:
		f.drop.First, f.drop.Last = at, at
		f.list = append(f.list, f.drop)
	case goesOn:
		f.list = f.list[:n-1]
	}
	current = &f.list[len(f.list)-1]
	if at > current.Last {
		current.Advances++
	}
	current.First = min(current.First, at)
	current.Last = at
	if formats.Finite(wall) {
		current.Ended = wall
		if current.Began == 0 {
			current.Began = wall
		}
	}
}

// passes returns the passes of a file with the given series.
func (f *passFinder) passes(keys []key) []Pass {
	list := slices.Clone(f.list)
	end := f.sum
	for i := range slices.Backward(list) {
		list[i].Sum, end = end-list[i].Sum, list[i].Sum
	}
	// Steps may start again in each epoch, unless those of an evaluation do too.
	evaluatesAgain := func(k key) bool { return k.Unsorted && roleOf(k.Name) == history.HeldOut }
	countsOn := func(k key) bool { return !k.Unsorted && k.Counter == "" && k.All.To > k.All.From }
	if len(list) > 1 && !f.inEpochs && (!slices.ContainsFunc(keys, evaluatesAgain) || slices.ContainsFunc(keys, countsOn)) {
		return list[:1]
	}
	return list
}

// Log describes the output or a metrics file.
type Log struct {
	File   string // "" for the output
	Passes []Pass
	// Kind is equal for the files that repetitions of one training would write.
	Kind      string
	Evaluates bool
	// Repeats is set if its rows name several seeds or folds. Seeds holds the first of each.
	Repeats bool
	Seeds   []float64
}

// Logs describes the sources that have a loss or a score.
func (r *Run) Logs() (list []Log) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, name := range slices.Sorted(maps.Keys(r.sources)) {
		s := r.sources[name]
		log := Log{File: name, Passes: s.Passes, Kind: withoutDigits(name), Repeats: s.Repeats, Seeds: s.Seeds}
		log.Evaluates = slices.ContainsFunc(s.Keys, func(k key) bool { return isEvaluation(k.Name) })
		switch {
		case name == SystemFile, !s.drawn(), len(s.Passes) == 0 && !log.Evaluates:
			continue
		case name == outputFile:
			log.File = ""
		case formats.IsWandb(name):
			log.Kind = logKind(name)
		}
		list = append(list, log)
	}
	return list
}
