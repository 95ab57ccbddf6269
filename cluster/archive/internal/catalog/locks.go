package catalog

import "sync"

// Locks keeps a machine from dropping content of an experiment while another relies on it, and from
// vouching for content while it drops some. Without them, two machines could each drop one of the
// last two copies. No method waits, so machines cannot deadlock.
type Locks struct {
	mu      sync.Mutex
	holders map[uint64]int // by experiment; -1 while this machine drops
}

// TryVouch takes the shared lock of an experiment.
func (l *Locks) TryVouch(experiment uint64) (unlock func(), ok bool) { return l.try(experiment, 1) }

// TryDrop takes the exclusive lock of an experiment.
func (l *Locks) TryDrop(experiment uint64) (unlock func(), ok bool) { return l.try(experiment, -1) }

// vouching reports whether another machine may be about to drop its copies of an experiment.
func (l *Locks) vouching(experiment uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.holders[experiment] > 0
}

func (l *Locks) try(experiment uint64, delta int) (unlock func(), ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := l.holders[experiment]; n < 0 || (n > 0 && delta < 0) {
		return nil, false
	}
	if l.holders == nil {
		l.holders = map[uint64]int{}
	}
	l.holders[experiment] += delta
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.holders[experiment] -= delta
		if l.holders[experiment] == 0 {
			delete(l.holders, experiment)
		}
	}, true
}
