package fsm

import (
	"cmp"
	"slices"
	"time"
)

// Constants of fair share. sched/DESIGN.md explains their values.
const (
	// turnCost is charged as usage for each GPU that a user holds or gets earlier in the queue, so
	// that users take turns.
	turnCost = time.Hour
	// A project's usage is weighted by 1/projectPart. Every user starts with 1/labPart of the lab's
	// usage, which bounds the advantage of a user who has used nothing.
	projectPart = 8
	labPart     = 64
	// manyRuns or more runs of one user count as a sweep, even if they were submitted individually.
	manyRuns = 5
	// A single run of at most quickRun passes other users' sweeps.
	quickRun = time.Hour
)

// Queue returns the pending experiments in the order in which they start. The planner, the web UI
// and all other readers use this order. It is based on the state's time, so all machines agree on
// it. The state machine does not depend on it, so the order may change without a new state version.
func (v View) Queue() []*Queued { return v.QueueWith(nil) }

// QueueWith returns the queue as it would be after one more submission.
func (v View) QueueWith(more *Batch) []*Queued { return v.redactQueue(v.whole().ordered(more)) }

func (v View) ordered(more *Batch) []*Queued {
	all := v.waiting(more)
	now := v.Time()
	queue := make([]*Queued, len(all))
	for i := range all {
		queue[i] = &all[i]
	}
	if more != nil {
		slices.SortStableFunc(queue, func(a, b *Queued) int { return cmp.Compare(b.Priority, a.Priority) })
	}
	order := v.Scheduling().Order
	if order == OrderSubmitted || len(queue) < 2 {
		return queue
	}
	var shares *Shares
	if order == OrderFair {
		shares = new(v.Shares(now))
	}
	for rest := queue; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].Priority == rest[0].Priority {
			n++
		}
		orderPriority(rest[:n], shares)
		rest = rest[n:]
	}
	return queue
}

// waiting returns the pending experiments by priority and place, followed by those of the batch
// more.
func (v View) waiting(more *Batch) []Queued {
	all := make([]Queued, v.pending)
	now := v.Time()
	forecasts := v.Forecaster()
	ranker := v.Ranker()
	var last rankedForecast
	i := 0
	ofBatch := uint64(0) // the batch whose experiments share last
	v.queue.from(firstOf(Pending))(func(at place, q queueEntry) bool {
		if i == len(all) {
			return false
		}
		if q.batchID != ofBatch || q.distinct {
			last = forecasts.queued(&q)
			last.length = ranker.queuedLength(&q, last)
		}
		all[i].fill(at, &q, now)
		all[i].Forecast = last.Forecast
		all[i].length = last.length
		i++
		ofBatch = q.batchID
		if q.distinct {
			ofBatch = 0
		}
		return true
	})
	for i := 0; more != nil && i < more.Count; i++ {
		all = append(all, forecasts.queuedOf(newExperiment(more, i, now), more, ranker))
	}
	return all
}

// turn is an experiment with its sort key; the smallest key starts first. It refers to the
// experiment by its position in the unsorted queue, because pointer-free values are much cheaper to
// move.
type turn struct {
	key int64
	id  uint64
	at  int
}

func (a turn) compare(b turn) int {
	if a.key != b.key {
		return cmp.Compare(a.key, b.key)
	}
	return cmp.Compare(a.id, b.id)
}

// orderPriority sorts the experiments of one priority: it sorts each user's experiments separately
// and then merges these lists. shares is nil without fair share.
func orderPriority(queue []*Queued, shares *Shares) {
	unsorted := slices.Clone(queue)
	turns := make([]turn, 0, len(queue))
	// Only moved experiments are out of order.
	slices.SortFunc(unsorted, func(a, b *Queued) int { return cmp.Compare(a.ID, b.ID) })
	var lines [][]turn
	for _, own := range byPerson(unsorted) {
		slices.Sort(own)
		for _, r := range own {
			turns = append(turns, turn{at: r.position()})
		}
		line := turns[len(turns)-len(own):]
		setKeys(line, unsorted, shares)
		lines = append(lines, line)
	}
	if shares != nil {
		singlesBeforeSweeps(lines, unsorted)
	}
	for i, t := range merge(lines, turns, make([]turn, len(turns))) {
		queue[i] = unsorted[t.at]
	}
	applyMoves(queue)
}

// ownRank orders one user's experiments by cost and then by position. Integers sort several times
// faster than structs.
type ownRank uint64

func ownRankOf(q *Queued, position int) ownRank {
	return ownRank(cost(max(ownShort, q.length), q.waited))<<32 | ownRank(position)
}

func (r ownRank) position() int { return int(uint32(r)) }

// byPerson returns the ranks of each user's experiments.
func byPerson(queue []*Queued) (lines [][]ownRank) {
	byUser := map[string]int{}
	byWorkload := map[Workload]int{}
	line := 0
	for i, q := range queue {
		if i == 0 || q.Workload != queue[i-1].Workload {
			var known bool
			line, known = byWorkload[q.Workload]
			if !known {
				user := q.Workload.Value().user
				line, known = byUser[user]
				if !known {
					line = len(lines)
					byUser[user] = line
					lines = append(lines, nil)
				}
				byWorkload[q.Workload] = line
			}
		}
		lines[line] = append(lines[line], ownRankOf(q, i))
	}
	return lines
}

// setKeys assigns each of one user's experiments the key with which it competes against those of
// other users.
func setKeys(line []turn, queue []*Queued, shares *Shares) {
	var moved []int
	for _, t := range line {
		if queue[t.at].Moved == MovedAmongOwn {
			moved = append(moved, t.at)
		}
	}
	slices.SortFunc(moved, func(a, b int) int { return comparePlaces(queue[a], queue[b]) })
	var used, all int64 // seconds of GPU time
	if shares != nil {
		own := shareOf(shares.People, queue[line[0].at].Workload.Value().user)
		all = 1 + int64(shares.GPUTime/1000)
		used = 1 + all/labPart + int64(own.GPUTime/1000) + own.GPUs*seconds(turnCost)
	}
	var last Workload
	var ofProject int64
	for i := range line {
		t := &line[i]
		waited := queue[t.at].waited
		t.id = queue[t.at].ID
		if queue[t.at].Moved == MovedAmongOwn {
			t.at, moved = moved[0], moved[1:]
		}
		q := queue[t.at]
		// A moved experiment takes the waiting time of its new place and keeps its own run time, so
		// a move gains no advantage over other users.
		t.key = cost(max(short, q.length), waited)
		if shares == nil {
			continue
		}
		if q.Workload != last {
			last = q.Workload
			ofProject = int64(shareOf(shares.Projects, q.Workload.Value().project).GPUTime / 1000 / projectPart)
		}
		t.key *= min(1<<35, used+ofProject)
		used += q.Slots * seconds(turnCost)
	}
}

// singlesBeforeSweeps puts the next run of a user without a sweep ahead of other users' sweeps,
// regardless of that user's usage, if it is known to be quick.
func singlesBeforeSweeps(lines [][]turn, queue []*Queued) {
	isSweep := func(line []turn) bool { return len(line) >= manyRuns || queue[line[0].at].Submission.Count > 1 }
	var first *turn
	for _, line := range lines {
		if isSweep(line) && (first == nil || line[0].key < first.key) {
			first = &line[0]
		}
	}
	for _, line := range lines {
		if t := &line[0]; first != nil && !isSweep(line) && queue[t.at].length <= quickRun {
			t.key = min(t.key, first.key-1)
		}
	}
}

// merge combines lines by repeatedly taking the smaller head, so each line keeps its order. The
// lines are stored consecutively in turns, which receives the result. spare is scratch space of the
// same length.
func merge(lines [][]turn, turns, spare []turn) []turn {
	if len(lines) == 1 {
		return turns
	}
	half := len(lines) / 2
	n := 0
	for _, line := range lines[:half] {
		n += len(line)
	}
	a := append(spare[:0], merge(lines[:half], turns[:n], spare)...)
	b := merge(lines[half:], turns[n:], spare[n:])
	all := turns[:0] // the write position never overtakes b
	for len(a) > 0 && len(b) > 0 {
		if a[0].compare(b[0]) > 0 {
			all = append(all, b[0])
			b = b[1:]
		} else {
			all = append(all, a[0])
			a = a[1:]
		}
	}
	copy(turns[len(all):], a)
	return turns
}
