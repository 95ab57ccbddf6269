package fsm

import (
	"cmp"
	"slices"
	"time"
)

// The constants of the order. sched/DESIGN.md says why they have these values.
const (
	// headStart counts as waited already, so that a short run does not first have to wait to pass a long one.
	headStart = 6 * time.Hour
	// Below ownShort, the runs of one person count as equally short; below short, those of different people.
	ownShort = time.Minute
	short    = 15 * time.Minute
	// Above long, runs count as equally long.
	long = 8 * time.Hour
	// turnCost counts as used for each GPU that a person holds, or gets earlier in the queue, so that people take turns.
	turnCost = time.Hour
	// A project's usage counts with one part in projectPart. Everybody starts with one part in labPart of the lab's, which bounds the
	// advantage of a person who has used nothing.
	projectPart = 8
	labPart     = 64
	// manyRuns of one person count as a sweep, also when they were submitted one by one.
	manyRuns = 5
)

// Queue gives the waiting experiments in the order in which they start. Everything goes by it, from the planner to the pages. It uses the
// state's own time, so all machines agree on it. The state machine does not go by it: the order may change without a new state version.
func (v View) Queue() []*Queued { return v.QueueWith(nil) }

// QueueWith is the queue as it would be after one more submission.
func (v View) QueueWith(more *Batch) []*Queued { return v.redactQueue(v.whole().ordered(more)) }

func (v View) ordered(more *Batch) []*Queued {
	all, now := v.waiting(more), v.Time()
	queue := make([]*Queued, len(all))
	forecasts := v.Forecaster()
	for i := range all {
		q := &all[i]
		q.fill(now)
		q.Forecast = forecasts.Waiting(q.Experiment, q.Submission)
		queue[i] = q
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

// waiting gives the pending experiments by priority and place, and then those of one more batch.
func (v View) waiting(more *Batch) []Queued {
	count := 0
	for range v.withStatus(Pending) {
		count++
	}
	all := make([]Queued, 0, count)
	for q := range v.withStatus(Pending) {
		all = append(all, Queued{Experiment: q.experiment, Submission: q.batch})
	}
	for i := 0; more != nil && i < more.Count; i++ {
		all = append(all, Queued{Experiment: newExperiment(more, i, v.Time()), Submission: more})
	}
	return all
}

func seconds(d time.Duration) int64 { return int64(d / time.Second) }

// cost is the time that an experiment will take, divided by how long it has waited.
func cost(runs time.Duration, waited int64) int64 { return seconds(min(long, runs)) << 24 / waited }

// turn is an experiment with the number by which it is sorted; the smallest starts first.
type turn struct {
	key int64
	id  uint64
	*Queued
}

func (a turn) compare(b turn) int {
	if a.key != b.key {
		return cmp.Compare(a.key, b.key)
	}
	return cmp.Compare(a.id, b.id)
}

// orderPriority sorts the experiments of one priority: each person's by themselves, and then these lines into one. Shares are nil without fair share.
func orderPriority(queue []*Queued, shares *Shares) {
	var lines [][]turn
	lineOf := map[string]int{}
	for _, q := range queue {
		i, known := lineOf[q.user]
		if !known {
			i, lineOf[q.user], lines = len(lines), len(lines), append(lines, nil)
		}
		lines[i] = append(lines[i], turn{cost(max(ownShort, q.Forecast.Expected), q.waited), q.ID, q})
	}
	for _, line := range lines {
		orderLine(line, shares)
	}
	if shares != nil {
		singlesBeforeSweeps(lines)
	}
	for i, t := range merge(lines) {
		queue[i] = t.Queued
	}
	applyMoves(queue)
}

// orderLine sorts the experiments of one person, and gives each the key by which it competes with those of others.
func orderLine(line []turn, shares *Shares) {
	slices.SortFunc(line, turn.compare)
	order := make([]*Queued, len(line))
	for i, t := range line {
		order[i] = t.Queued
	}
	byPlace(order, MovedAmongOwn)
	var used, all int64 // seconds of GPU time
	if shares != nil {
		own := shareOf(shares.People, line[0].user)
		all = 1 + int64(shares.GPUTime/1000)
		used = 1 + all/labPart + int64(own.GPUTime/1000) + own.GPUs*seconds(turnCost)
	}
	for i, q := range order {
		// A moved experiment takes the waiting time of its new place and keeps its own length, so a move gains nothing against others.
		runs := max(short, q.Forecast.Expected)
		if q.Forecast.Basis == BasisNone {
			runs = short // a newcomer does not go last for lack of a history
		}
		key := cost(runs, line[i].waited)
		if shares != nil {
			key *= min(1<<35, used+int64(shareOf(shares.Projects, q.project).GPUTime/1000/projectPart))
			used += q.Slots * seconds(turnCost)
		}
		line[i].key, line[i].Queued = key, q
	}
}

// singlesBeforeSweeps puts the next run of a person who has no sweep, if it takes an hour at most, before the sweeps of others, however much that person has used.
func singlesBeforeSweeps(lines [][]turn) {
	isSweep := func(line []turn) bool { return len(line) >= manyRuns || line[0].Submission.Count > 1 }
	var first *turn
	for _, line := range lines {
		if isSweep(line) && (first == nil || line[0].key < first.key) {
			first = &line[0]
		}
	}
	for _, line := range lines {
		if t := &line[0]; first != nil && !isSweep(line) && t.Forecast.Expected <= unknownRun {
			t.key = min(t.key, first.key-1)
		}
	}
}

// merge takes the smaller head of two lines again and again, so each line keeps its own order.
func merge(lines [][]turn) []turn {
	if len(lines) == 1 {
		return lines[0]
	}
	a, b := merge(lines[:len(lines)/2]), merge(lines[len(lines)/2:])
	all := make([]turn, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		if a[0].compare(b[0]) > 0 {
			a, b = b, a
		}
		all, a = append(all, a[0]), a[1:]
	}
	return append(append(all, a...), b...)
}
