package fsm

import (
	"cmp"
	"slices"
	"sync"
)

// positions caches the Queue positions of a View's pending experiments. It is computed once, on
// first use, because the response to each submission in an entry includes its position, and
// ordering a long queue takes longer than the rest of a submission.
type positions struct {
	once sync.Once
	byID []position
}

type position struct {
	id uint64
	at int
}

// Position returns an experiment's 1-based position in Queue, or 0 if it is not pending.
func (v View) Position(id uint64) int {
	p := v.positions
	p.once.Do(func() {
		queue := v.whole().ordered(nil)
		p.byID = make([]position, len(queue))
		for i, q := range queue {
			p.byID[i] = position{q.ID, i + 1}
		}
		slices.SortFunc(p.byID, func(a, b position) int { return cmp.Compare(a.id, b.id) })
	})
	if i, found := slices.BinarySearchFunc(p.byID, id, func(p position, id uint64) int { return cmp.Compare(p.id, id) }); found {
		return p.byID[i].at
	}
	return 0
}
