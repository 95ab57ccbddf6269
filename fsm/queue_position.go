package fsm

import (
	"cmp"
	"slices"
	"sync"
)

// positions are where the waiting experiments of one View stand in its Queue. They are computed once, for whoever asks first: each of the
// submissions that share an entry is answered with its position, and to order a long queue takes longer than all the rest of a submission.
type positions struct {
	once sync.Once
	byID []position
}

type position struct {
	id uint64
	at int
}

// Position says where an experiment stands in Queue, counted from 1; 0 if it does not wait.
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
