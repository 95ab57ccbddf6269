package sim

import (
	"cmp"
	"math"
	"slices"
	"time"
)

const never = time.Duration(math.MaxInt64)

// FCFS returns the finish time of each job if no job may overtake another.
func FCFS(t Trace, lab Lab) []time.Duration { return inOrder(t, lab, false) }

// EASY returns the finish time of each job under EASY backfill: a job may overtake the head of the
// queue if, judging by the time limits, this does not delay the head.
func EASY(t Trace, lab Lab) []time.Duration { return inOrder(t, lab, true) }

// machines simulates a lab under FCFS or EASY. Jobs are placed on the machines with the fewest GPUs
// left over.
type machines struct {
	Lab
	free    []int
	running []placed
}

type placed struct {
	nodes      []int
	each       int
	end, limit time.Duration
}

func (p placed) add(to []int, sign int) {
	for _, n := range p.nodes {
		to[n] += sign * p.each
	}
}

func (l Lab) bestFit(j Job, free []int) (placed, bool) {
	count, each := l.split(j.GPUs)
	var nodes []int
	for n := range free {
		if free[n] >= each {
			nodes = append(nodes, n)
		}
	}
	slices.SortStableFunc(nodes, func(a, b int) int { return cmp.Compare(free[a], free[b]) })
	return placed{nodes: nodes[:min(count, len(nodes))], each: each}, len(nodes) >= count
}

// shadow returns the latest start time of a job and the GPUs that are left over at that time.
func (m *machines) shadow(j Job) (time.Duration, []int) {
	spare := slices.Clone(m.free)
	slices.SortStableFunc(m.running, func(a, b placed) int { return cmp.Compare(a.limit, b.limit) })
	for _, r := range m.running {
		r.add(spare, 1)
		if p, fits := m.bestFit(j, spare); fits {
			p.add(spare, -1)
			return r.limit, spare
		}
	}
	return never, spare
}

func inOrder(t Trace, lab Lab, backfill bool) []time.Duration {
	m := machines{Lab: lab, free: slices.Repeat([]int{lab.GPUs}, lab.Nodes)}
	ends := make([]time.Duration, len(t))
	coming := slices.Concat(t.submissions()...)
	var queue []int
	for len(coming)+len(m.running) > 0 {
		now := never
		if len(coming) > 0 {
			now = t[coming[0]].Submit
		}
		for _, r := range m.running {
			now = min(now, r.end)
		}
		m.running = slices.DeleteFunc(m.running, func(r placed) bool {
			if r.end <= now {
				r.add(m.free, 1)
			}
			return r.end <= now
		})
		for ; len(coming) > 0 && t[coming[0]].Submit <= now; coming = coming[1:] {
			queue = append(queue, coming[0])
		}
		var shadow time.Duration
		var spare []int // nil until a job has to wait
		queue = slices.DeleteFunc(queue, func(i int) bool {
			if spare != nil && (!backfill || slices.Max(m.free) == 0) {
				return false
			}
			j := t[i]
			limit := never
			free := slices.Clone(m.free)
			if j.Limit > 0 {
				limit = now + j.Limit
			}
			outlasts := spare != nil && (limit > shadow || limit == never)
			for n := 0; outlasts && n < len(free); n++ {
				free[n] = min(free[n], spare[n])
			}
			p, fits := m.bestFit(j, free)
			switch {
			case fits:
				p.end = now + j.Run
				p.limit = limit
				ends[i] = now + j.Run
				m.running = append(m.running, p)
				p.add(m.free, -1)
				if outlasts {
					p.add(spare, -1)
				}
			case spare == nil:
				shadow, spare = m.shadow(j)
			}
			return fits
		})
	}
	return ends
}
