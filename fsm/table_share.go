package fsm

import (
	"math/bits"
	"time"
)

// HalfLife is the half-life of GPU time for fair share.
const HalfLife = 7 * 24 * time.Hour

// The rates at which fair share charges GPU time, in percent. They multiply, and belong to
// Version17.
const (
	ResumableRate = 75  // an attempt that could have been paused
	HighRate      = 200 // an attempt that was assigned with the priority high or urgent
)

// Fractions are integer multiples of 2⁻³¹, because floating-point results differ between
// processors.
const (
	one      = 1 << 31
	ln2      = 1488522236
	halfLife = Millis(HalfLife / time.Millisecond)
	meanLife = halfLife * one / ln2
)

// decay returns the fraction that remains after age: 2^(-age/HalfLife).
func decay(age Millis) uint64 {
	x := int64(age % halfLife * ln2 / halfLife)
	sum := int64(one)
	for k, term := int32(1), int64(one); term != 0; k++ { // Taylor series of e^-x
		term = int64(-int32(term*x/one) / k)
		sum += term
	}
	return uint64(sum) >> min(63, age/halfLife)
}

// times multiplies m by a fraction.
func (m Millis) times(fraction uint64) Millis {
	high, low := bits.Mul64(uint64(m), fraction)
	return Millis(high<<33 | low/one)
}

// recent returns the decayed usage, at now, of one GPU that was held between from and to.
func recent(from, to, now time.Time) Millis {
	late, early := decay(millisBetween(to, now)), decay(millisBetween(from, now))
	return meanLife.times(late - min(late, early))
}

// shareRow is the decayed GPU time of a user's or project's ended attempts, as of At.
type shareRow struct {
	Subject
	GPUTime Millis    `json:"gpu_time"`
	At      time.Time `json:"at"`
}

func (r *shareRow) at(now time.Time) Millis {
	return r.GPUTime.times(decay(millisBetween(r.At, now)))
}

func (t *tx) charge(e *Experiment, a *Attempt) {
	var used Millis
	for _, p := range a.Parts() {
		used += recent(e.began(a), p.EndedAt, t.now) * Millis(len(p.GPUs))
	}
	charged := t.view().charged(a, used, a.EndedAt)
	t.addShare(e, charged)
	if discount := a.undiscounted(used) - charged; discount > 0 {
		changed := t.experiment(e.ID)
		changed.Discount += discount
		t.putExperiment(changed)
	}
}

// undiscounted returns the charge for GPU time of an attempt if it were not resumable.
func (a *Attempt) undiscounted(used Millis) Millis {
	if a.High {
		return used * HighRate / 100
	}
	return used
}

// charged returns the charge for GPU time of an attempt.
func (v View) charged(a *Attempt, used Millis, now time.Time) Millis {
	used = a.undiscounted(used)
	if a.Discounted && v.getsDiscount(a, now) {
		return used * ResumableRate / 100
	}
	return used
}

// getsDiscount reports whether an attempt that was assigned as resumable could have been paused.
// Many programs publish no checkpoints, so an unproven claim counts until a pause request goes
// unanswered. It does not count for an attempt that ended too soon to be asked.
func (v View) getsDiscount(a *Attempt, now time.Time) bool {
	switch {
	case a.Class == ClassPaused || a.Pause.Committed():
		return true
	case v.ignoresPause(a, now):
		return false
	case a.Proven:
		return true
	case a.Open():
		return a.PauseWithdrawnAt.IsZero()
	}
	return a.PauseWithdrawnAt.IsZero() && a.Pause == nil && a.ran(now) >= time.Duration(v.Scheduling().MinSlice)
}

// addShare charges GPU time to the user and the project of e.
func (t *tx) addShare(e *Experiment, used Millis) {
	if used == 0 {
		return
	}
	t.addShareOf(Subject{User: e.User}, used)
	t.addShareOf(Subject{Project: e.Project}, used)
}

func (t *tx) addShareOf(s Subject, used Millis) {
	row := &shareRow{Subject: s, GPUTime: used, At: t.now}
	if old := t.shares.get(s); old != nil {
		row.GPUTime += old.at(t.now)
	}
	t.put(row)
}

// Share is the recent usage of a user or project.
type Share struct {
	// GPUTime decays with HalfLife and includes running attempts. It is weighted by
	// ResumableRate and HighRate.
	GPUTime Millis
	// GPUs is the number of GPUs currently held.
	GPUs int64
}

// Shares holds the usage by which fair share orders the queue. Users and projects without usage are
// omitted.
type Shares struct {
	People, Projects map[string]*Share
	// GPUTime is the total for the lab.
	GPUTime Millis
}

func shareOf[K comparable](all map[K]*Share, name K) *Share {
	s := all[name]
	if s == nil {
		s = &Share{}
		all[name] = s
	}
	return s
}

// Shares returns the recent usage of users and projects as of now.
func (v View) Shares(now time.Time) Shares {
	s := Shares{People: map[string]*Share{}, Projects: map[string]*Share{}}
	for who, row := range v.shares.all() {
		switch used := row.at(now); {
		case used == 0:
		case who.Project != "":
			shareOf(s.Projects, who.Project).GPUTime = used
		default:
			shareOf(s.People, who.User).GPUTime = used
			s.GPUTime += used
		}
	}
	running := map[Workload]*Share{}
	nanos := toNano(now)
	for _, p := range v.open.all() {
		if len(p.GPUs) == 0 {
			continue
		}
		sum := shareOf(running, p.Workload)
		gpus := int64(len(p.GPUs))
		sum.GPUs += gpus
		if p.startedAt != 0 {
			// Equivalent to recent, up to now.
			used := meanLife.times(one-min(one, decay(Millis(max(0, nanos-p.startedAt)/nanotime(time.Millisecond))))) * Millis(gpus)
			sum.GPUTime += v.charged(p.Attempt, used, now)
		}
	}
	for w, sum := range running { // sums are the same in any order
		s.GPUTime += sum.GPUTime
		for _, share := range []*Share{shareOf(s.People, w.Value().user), shareOf(s.Projects, w.Value().project)} {
			share.GPUTime += sum.GPUTime
			share.GPUs += sum.GPUs
		}
	}
	return v.redactShares(s)
}
