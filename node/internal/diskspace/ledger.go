package diskspace

import (
	"cmp"
	"maps"
	"slices"

	"github.com/deveronica/cvlab/fsm"
)

// ledger attributes the decline of one resource, bytes or inodes, to runs. It has no clock and does
// no I/O. All its thresholds derive from the floor, below which a machine takes no new runs.
type ledger struct {
	floor int64
	free  int64 // at the last update
	base  int64 // free at the start of the current step
	runs  map[fsm.Token]*account
	clock int // number of updates
}

// account is what one run has taken.
type account struct {
	used   int64 // at the last update
	base   int64 // used at the start of the current step
	active bool  // it is running and has not been stopped

	// The origin is the run's start, or the last update that found ample space.
	origin     int
	freeBefore int64
	usedBefore map[fsm.Token]int64 // by every run
}

// reading is the measured usage of one run.
type reading struct {
	used    int64
	active  bool
	adopted bool // it started before the node did, so its first reading is not recent growth
}

// blame names the cause of a shortage.
type blame struct {
	run   fsm.Token // zero for writers other than runs
	taken int64
}

// step is the decline after which the ledger looks for a run to stop.
func (l *ledger) step() int64 { return max(1, l.floor/8) }

func (l *ledger) short(free int64) bool { return free < l.floor/2 }

func (l *ledger) ample(free int64) bool { return free >= 8*l.floor }

// due reports whether free has changed enough for the runs to be measured again. The measurements
// become denser as the space runs out.
func (l *ledger) due(free int64) bool {
	if l.short(free) && (!l.short(l.free) || l.base-free >= l.step()) {
		return true
	}
	return l.floor > 0 && max(l.free-free, free-l.free) >= max(l.step(), l.free/4)
}

// update records a measurement. A run without a reading is forgotten.
func (l *ledger) update(free int64, readings map[fsm.Token]reading) {
	if l.clock == 0 {
		l.free = free
		l.base = free
		l.runs = map[fsm.Token]*account{}
	}
	maps.DeleteFunc(l.runs, func(token fsm.Token, _ *account) bool { _, ok := readings[token]; return !ok })
	before := l.usage()
	for token, r := range readings {
		a := l.runs[token]
		if a == nil {
			a = &account{origin: l.clock, freeBefore: l.free, usedBefore: before}
			l.runs[token] = a
			if r.adopted {
				a.base = r.used
			}
		}
		a.used = r.used
		a.active = r.active
	}
	l.free = free
	l.clock++
	if l.ample(free) {
		now := l.usage()
		for _, a := range l.runs {
			a.origin = l.clock
			a.freeBefore = free
			a.usedBefore = now
		}
	}
}

func (l *ledger) usage() map[fsm.Token]int64 {
	used := make(map[fsm.Token]int64, len(l.runs))
	for token, a := range l.runs {
		used[token] = a.used
	}
	return used
}

// closeStep starts a new step if the current one is complete, or if space was freed.
func (l *ledger) closeStep() {
	if decline := l.base - l.free; decline > 0 && decline < l.step() {
		return
	}
	l.base = l.free
	for _, a := range l.runs {
		a.base = a.used
	}
}

// growth returns how much a run has taken since the origin of an account.
func (l *ledger) growth(token fsm.Token, since *account) int64 {
	return l.runs[token].used - since.usedBefore[token]
}

// matters reports whether a run has taken enough to be blamed for a later shortage.
func (l *ledger) matters(token fsm.Token) bool {
	a := l.runs[token]
	return a != nil && l.floor > 0 && l.growth(token, a) >= l.floor/4
}

// pressing reports whether a step is complete and has ended in a shortage.
func (l *ledger) pressing() bool { return l.short(l.free) && l.base-l.free >= l.step() }

// decide returns the run to stop, or zero, and the cause of the shortage. Stopping helps only if
// running runs are taking the space right now. One that is not the cause may continue until the
// disk is almost full, because its own writes may be about to end.
func (l *ledger) decide() (stop fsm.Token, cause blame) {
	if !l.pressing() {
		return stop, cause
	}
	recent := func(token fsm.Token) int64 { return l.runs[token].used - l.runs[token].base }
	var writers []fsm.Token
	var sum int64
	for _, token := range l.tokens() {
		if l.runs[token].active && recent(token) > 0 {
			writers = append(writers, token)
			sum += recent(token)
		}
	}
	// A third, because the node's snapshots may copy whatever a run writes.
	if len(writers) == 0 || sum < (l.base-l.free)/3 {
		return stop, cause
	}
	slices.SortStableFunc(writers, func(a, b fsm.Token) int { return cmp.Compare(recent(b), recent(a)) })
	for _, token := range writers {
		if c := l.causeFor(token); c.run == token && recent(token) >= recent(writers[0])/4 {
			return token, c
		}
	}
	if l.free < l.floor/4 {
		return writers[0], l.causeFor(writers[0])
	}
	return stop, cause
}

// cause returns the cause of the shortage, judged from the run that has taken the most.
func (l *ledger) cause() blame {
	var largest fsm.Token
	var most int64
	for _, token := range l.tokens() {
		if taken := l.growth(token, l.runs[token]); taken > most {
			largest = token
			most = taken
		}
	}
	return l.causeFor(largest)
}

// causeFor returns the cause of the shortage as it affects one run. That is the run itself, unless
// it has taken little, or somebody else took more than twice as much at the same time.
func (l *ledger) causeFor(token fsm.Token) blame {
	own := l.runs[token]
	if own == nil {
		return blame{}
	}
	mine := l.growth(token, own)
	contributed := l.matters(token)
	var worst blame
	outside := own.freeBefore - l.free - mine
	for _, other := range l.tokens() {
		if other == token {
			continue
		}
		outside -= l.growth(other, own)
		shared := own
		if l.runs[other].origin > own.origin {
			shared = l.runs[other]
		}
		taken := l.growth(other, shared)
		if taken >= l.floor/4 && taken > worst.taken && (!contributed || taken > 2*l.growth(token, shared)) {
			worst = blame{other, taken}
		}
	}
	switch {
	case outside > 2*max(mine, worst.taken):
		return blame{taken: outside}
	case worst.taken == 0 && contributed:
		return blame{token, mine}
	}
	return worst
}

func (l *ledger) tokens() []fsm.Token {
	return slices.SortedFunc(maps.Keys(l.runs), func(a, b fsm.Token) int {
		return cmp.Or(cmp.Compare(a.RecoveryEpoch, b.RecoveryEpoch), cmp.Compare(a.Index, b.Index))
	})
}
