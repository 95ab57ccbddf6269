package resources

import (
	"context"
	"math"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/shortage"
)

// shmState is what the guard knows about /dev/shm.
type shmState struct {
	size, used int64
	unclaimed  int64     // the part of used that no running attempt is charged
	scanned    int64     // used at the last scan for the attempts' files
	nextScan   time.Time // limits the cost of scans
	// cause is the latest shortage with a culprit, whose files may outlast it. It is zero once
	// there is room again.
	cause shortage.Shortage
}

func (s *shmState) pool() pool { return poolOf(s.size, s.used) }

// needsScan reports whether /dev/shm has changed enough to look for the attempts' files again.
// Only a shortage that is getting worse overrides the limit on the cost.
func (s *shmState) needsScan(now time.Time) bool {
	const step = 1 << 20
	change := s.used - s.scanned
	if p := s.pool(); p.headroom() < 0 && change > p.margin/8 {
		return true
	}
	return max(change, -change) >= step && !now.Before(s.nextScan)
}

// chargeShm attributes the used part of /dev/shm to the attempts, after a new scan if scan is set.
func (g *Guard) chargeShm(running []*attempt, scan bool) {
	began := time.Now()
	unknown := g.shm.used
	for _, a := range running {
		if scan {
			a.fileBytes = a.files.measure(g.o.ShmDir, a.meter.Processes())
		}
		a.fileBytes = min(a.fileBytes, g.shm.used)
		unknown -= a.fileBytes
	}
	if scan {
		g.shm.scanned = g.shm.used
		g.shm.nextScan = began.Add(costFactor * time.Since(began))
	}
	g.shm.unclaimed = g.shm.used
	for _, a := range running {
		// A scan misses files that are only mapped, or were closed at once. The kernel's figure has
		// them, but also shared memory elsewhere, so it counts only as far as /dev/shm has grown.
		a.shmBefore = min(a.shmBefore, max(0, unknown))
		a.shm = a.fileBytes + max(0, min(a.memory.Shared-a.fileBytes, unknown-a.shmBefore))
		g.shm.unclaimed = max(0, g.shm.unclaimed-a.shm)
	}
}

// stop is the decision to stop an attempt.
type stop struct {
	attempt *attempt
	token   fsm.Token
	why     message.Message
}

// enforce records the current shortages, and returns the attempts to stop and the headroom of the
// tightest memory limit.
func (g *Guard) enforce(v fsm.View, running []*attempt) (stops []stop, headroom int64) {
	add := func(a *attempt, why message.Message) {
		a.stopped = true
		stops = append(stops, stop{a, a.usage.Token, why})
	}
	own := int64(math.MaxInt64)
	for _, a := range running {
		if a.limit == 0 || a.stopped || (a.meter.Accounted() && a.unified == 0) { // or the kernel enforces it
			continue
		}
		own = min(own, a.limit-a.used())
		if a.used() > a.limit {
			add(a, shortage.OverLimit(uint64(a.limit)))
		}
	}
	memory := g.memoryHeadroom(running, 0)
	check := func(kind shortage.Kind, headroom int64) {
		if headroom >= 0 {
			return
		}
		s, culprit, mustStop := g.blame(v, kind, headroom, running)
		if culprit != nil { // otherwise the runs merely use their shares; investigate has the last word
			g.o.Shortages.Record(s)
			if kind == shortage.Shm {
				g.shm.cause = s
			}
		}
		if mustStop {
			add(culprit, s.ForCulprit())
		}
	}
	check(shortage.Memory, memory)
	check(shortage.Shm, g.shm.pool().headroom())
	return stops, min(own, memory)
}

// memoryHeadroom returns the headroom of the tightest memory pool, as it was before freed bytes
// were released.
func (g *Guard) memoryHeadroom(running []*attempt, freed int64) int64 {
	var used int64
	for _, a := range running {
		used += int64(a.usage.Memory)
	}
	headroom := poolOf(int64(g.o.Capacity.Memory), used).headroom()
	for _, p := range machinePools() {
		headroom = min(headroom, p.headroom())
	}
	return headroom - freed
}

// blame describes a shortage, and returns the attempt that is furthest over its share, if any, and
// whether it must be stopped.
func (g *Guard) blame(v fsm.View, kind shortage.Kind, headroom int64, attempts []*attempt) (shortage.Shortage, *attempt, bool) {
	demands := make([]demand, len(attempts))
	for i, a := range attempts {
		d := demand{used: int64(a.usage.Memory), share: int64(a.share.Memory), leaving: a.stopped}
		if kind == shortage.Shm { // divided like memory
			d.used = a.shm
			d.share = int64(float64(g.shm.size) * float64(a.share.Memory) / float64(g.o.Capacity.Memory))
		}
		if a.share.Memory == 0 {
			d.share = math.MaxInt64
		}
		demands[i] = d
	}
	i, mustStop := judge(headroom, demands)
	if i < 0 {
		return shortage.Shortage{Kind: kind}, nil, false
	}
	a := attempts[i]
	s := shortage.Shortage{Kind: kind, Culprit: shortage.CulpritOf(v, a.usage.Token), Bytes: a.usage.PeakMemory, Share: uint64(demands[i].share)}
	if kind == shortage.Shm {
		s.Bytes = uint64(a.shm)
	}
	return s, a, mustStop
}

// stop kills an attempt without a grace period, because it would keep growing during one. If that
// fails, the next poll decides again.
func (g *Guard) stop(ctx context.Context, s stop) {
	g.o.Logger.WarnContext(ctx, "stopping an attempt that uses too much memory", "token", s.token.String(), "why", s.why)
	if err := g.o.Runner.Revoke(ctx, s.token.String(), shortage.Reason(fsm.ClassHostOOM, s.why).Encode()); err != nil {
		g.o.Logger.WarnContext(ctx, "could not stop an attempt", "token", s.token.String(), "error", err)
		g.mu.Lock()
		defer g.mu.Unlock()
		s.attempt.stopped = false
	}
}

// recently is how long the last figures of an ended attempt count as evidence of a shortage.
const recently = 15 * time.Second

// investigate looks for a shortage after a run has failed with the symptoms of one. The failure has
// freed memory, perhaps the culprit's too, so the attempts that have just ended still count.
func (g *Guard) investigate(ctx context.Context) {
	g.poll(ctx, true)
	g.mu.Lock()
	defer g.mu.Unlock()
	var suspects, running []*attempt
	var memory, shm int64
	for _, a := range g.attempts {
		switch {
		case a.ended.IsZero():
			running = append(running, a)
		case time.Since(a.ended) < recently:
			memory += int64(a.usage.Memory)
			shm += a.shm
		default:
			continue
		}
		suspects = append(suspects, a)
	}
	v := g.o.View()
	if g.memoryHeadroom(running, memory) < 0 {
		if s, culprit, _ := g.blame(v, shortage.Memory, 0, suspects); culprit != nil {
			g.o.Shortages.Record(s)
		}
	}
	if p := g.shm.pool(); g.shm.size > 0 && p.headroom() < shm {
		s, culprit, _ := g.blame(v, shortage.Shm, 0, suspects)
		if culprit == nil && g.shm.cause.Kind != 0 {
			s = g.shm.cause
		}
		// Without a culprit, the cause is files outside the runs, if there are enough of those.
		if culprit != nil || (p.headroom() < 0 && g.shm.unclaimed-shm > p.margin) {
			g.o.Shortages.Record(s)
		}
	}
}
