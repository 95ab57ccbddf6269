package fsm

import (
	"cmp"
	"maps"
	"math/bits"
	"strings"
	"time"
)

// Day is a number of days since 1970 in UTC.
type Day int

const dayLength = 24 * time.Hour

// DayOf returns the day that contains t.
func DayOf(t time.Time) Day { return Day(t.Unix() / int64(dayLength/time.Second)) }

// Begin returns the midnight at which the day starts.
func (d Day) Begin() time.Time { return time.Unix(int64(d)*int64(dayLength/time.Second), 0).UTC() }

// Millis is a duration in milliseconds. Integer sums are identical on every machine, and the range
// covers centuries of time on many GPUs.
type Millis int64

// Seconds returns m in seconds.
func (m Millis) Seconds() float64 { return float64(m) / 1000 }

func (m Millis) duration() time.Duration { return time.Duration(m) * time.Millisecond }

func toMillis(d time.Duration) Millis { return Millis(d.Milliseconds()) }

func millisBetween(from, to time.Time) Millis { return Millis(max(0, to.Sub(from).Milliseconds())) }

// UsageKey identifies usage by day, user, project and machine.
type UsageKey struct {
	Day     Day    `json:"day"`
	User    string `json:"user"`
	Project string `json:"project"`
	Node    string `json:"node"` // ID
}

func (k UsageKey) compare(o UsageKey) int {
	return cmp.Or(cmp.Compare(k.Day, o.Day), strings.Compare(k.User, o.User), strings.Compare(k.Project, o.Project), strings.Compare(k.Node, o.Node))
}

// Used is the resource usage of attempts. GPU times are summed over all GPUs.
type Used struct {
	// Runs counts the experiments that started for the first time, and Starts counts all starts.
	// Waited is the total queue time before those starts.
	Runs   int    `json:"runs,omitempty"`
	Starts int    `json:"starts,omitempty"`
	Waited Millis `json:"waited,omitempty"`
	// GPUTime is how long GPUs were held. Measured is the part of it for which the driver reported
	// their load, and Idle is the part of Measured in which they were idle.
	GPUTime  Millis `json:"gpu_time,omitempty"`
	Measured Millis `json:"measured,omitempty"`
	Idle     Millis `json:"idle,omitempty"`
	// Outside is the part of GPUTime that processes outside the queue used.
	Outside Millis `json:"outside,omitempty"`
	// Ended counts the ended attempts by class.
	Ended map[Class]int `json:"ended,omitempty"`
}

// Add adds o to u. It never modifies a map that may be shared.
func (u *Used) Add(o Used) {
	u.Runs += o.Runs
	u.Starts += o.Starts
	u.Waited += o.Waited
	u.GPUTime += o.GPUTime
	u.Measured += o.Measured
	u.Idle += o.Idle
	u.Outside += o.Outside
	if len(o.Ended) == 0 {
		return
	}
	ended := maps.Clone(u.Ended)
	if ended == nil {
		ended = map[Class]int{}
	}
	// Iterate in any order: the sums are the same.
	for class, n := range o.Ended {
		ended[class] += n
	}
	u.Ended = ended
}

// usageRow is the stored usage of ended attempts.
type usageRow struct {
	UsageKey
	Used
}

// GPULoad holds a machine's measurements of an attempt's GPUs, as in Used.
type GPULoad struct {
	Measured Millis `json:"measured,omitempty"`
	Idle     Millis `json:"idle,omitempty"`
	// Memory is the peak memory that the attempt's processes used on one GPU, in bytes, or 0 if the
	// driver does not report it.
	Memory uint64 `json:"memory,omitempty" since:"7"`
}

// used returns a part's GPU usage since from.
func (p *Part) used(from, now time.Time) Used {
	held := millisBetween(from, p.until(now)) * Millis(len(p.GPUs))
	measured := min(held, p.Load.Measured)
	return Used{GPUTime: held, Measured: measured, Idle: min(measured, p.Load.Idle)}
}

func (p *Part) until(now time.Time) time.Time {
	if p.EndedAt.IsZero() {
		return now
	}
	return p.EndedAt
}

// spread divides GPU usage among the days between from and to. The days sum to the total.
func (u Used) spread(from, to time.Time, add func(Day, Used)) {
	if u.GPUTime == 0 {
		return
	}
	whole := uint64(to.Sub(from))
	var before Used
	for day := DayOf(from); ; day++ {
		until := u
		if end := (day + 1).Begin(); end.Before(to) {
			part := uint64(end.Sub(from))
			until = Used{GPUTime: u.GPUTime.share(part, whole), Measured: u.Measured.share(part, whole), Idle: u.Idle.share(part, whole)}
		}
		add(day, Used{GPUTime: until.GPUTime - before.GPUTime, Measured: until.Measured - before.Measured, Idle: until.Idle - before.Idle})
		if until.GPUTime == u.GPUTime {
			return
		}
		before = until
	}
}

// share returns m·part/whole in exact integer arithmetic, because floating-point results differ
// between processors. part must not exceed whole.
func (m Millis) share(part, whole uint64) Millis {
	high, low := bits.Mul64(uint64(m), part)
	quotient, _ := bits.Div64(high, low, whole)
	return Millis(quotient)
}

// usageOf calls add with an attempt's usage, up to now if it is running.
func (v View) usageOf(a *Attempt, now time.Time, add func(UsageKey, Used)) {
	e := v.Experiment(a.Experiment)
	if e == nil || e.imported(a) {
		return
	}
	of := func(day Day, node string) UsageKey {
		return UsageKey{Day: day, User: e.User, Project: e.Project, Node: node}
	}
	if !a.StartedAt.IsZero() {
		began := e.began(a)
		start := Used{Starts: 1, Waited: v.waited(e, a)}
		if !v.startedBefore(a) {
			start.Runs = 1
		}
		add(of(DayOf(began), a.Node), start)
		for _, p := range a.Parts() {
			p.used(began, now).spread(began, p.until(now), func(day Day, u Used) { add(of(day, p.Node), u) })
		}
	}
	if !a.Open() && (!a.StartedAt.IsZero() || (a.Class == ClassStartFailed && !a.Lacks)) {
		add(of(DayOf(a.EndedAt), a.Blamed().Node), Used{Ended: map[Class]int{a.Class: 1}})
	}
}

// began returns an attempt's start time, but no earlier than the experiment's creation. An adopted
// attempt's start comes from its machine's clock, which may be years behind.
func (e *Experiment) began(a *Attempt) time.Time {
	if a.StartedAt.Before(e.CreatedAt) {
		return e.CreatedAt
	}
	return a.StartedAt
}

// imported reports whether an attempt ran outside the cluster.
func (e *Experiment) imported(a *Attempt) bool {
	return (e.Origin != "" && a.Number == 1) || a.Number == e.ImportedAttempt
}

func (v View) startedBefore(a *Attempt) bool {
	for old := v.Attempt(a.Previous); old != nil; old = v.Attempt(old.Previous) {
		if !old.StartedAt.IsZero() {
			return true
		}
	}
	return false
}

// Usage calls add with the usage from a day on, by day, user, project and machine. Running attempts
// count up to now. The same key may occur several times.
func (v View) Usage(from Day, now time.Time, add func(UsageKey, Used)) {
	late := func(k UsageKey, u Used) {
		if k.Day >= from {
			add(k, u)
		}
	}
	if v.Version() < Version6 {
		for _, a := range v.attempts.all() {
			v.usageOf(a, now, late)
		}
		return
	}
	for k, row := range v.usage.from(UsageKey{Day: from}) {
		add(v.redactUsage(k), row.Used)
	}
	for a := range v.Open("") {
		v.usageOf(a, now, late)
	}
}

// UsedBy returns the usage of all attempts of an experiment, and its waiting time, up to now.
func (v View) UsedBy(e *Experiment, now time.Time) Used {
	var all Used
	newest := v.Attempt(e.Token)
	for a := newest; a != nil; a = v.Attempt(a.Previous) {
		if a.StartedAt.IsZero() || e.imported(a) {
			continue
		}
		all.Starts++
		all.Waited += v.waited(e, a)
		for _, p := range a.Parts() {
			all.Add(p.used(e.began(a), now))
		}
	}
	if e.Status == Pending || (e.Status == Running && newest != nil && newest.StartedAt.IsZero()) {
		if since, waits := v.waitsSince(e); waits {
			all.Waited += millisBetween(since, now)
		}
	}
	return all
}

// tally stores the usage of an attempt that has ended.
func (t *tx) tally(a *Attempt) {
	if t.meta.version() >= Version6 {
		t.view().usageOf(a, t.now, t.addUsage)
	}
}

func (t *tx) addUsage(k UsageKey, u Used) {
	row := &usageRow{UsageKey: k}
	if old := t.usage.get(k); old != nil {
		row.Used = old.Used
	}
	row.Add(u)
	t.put(row)
}

// beginUsage backfills usage from the attempts in the state, as if it had been recorded from the
// start.
func (t *tx) beginUsage() {
	old := t.tables // iterate over an immutable copy
	v := View{tables: &old}
	for _, x := range old.attempts.all() {
		e := v.Experiment(x.Experiment)
		if waited := v.waited(e, x); waited > 0 {
			a := x.clone()
			a.Waited = waited
			t.put(a)
		}
		if !x.Open() {
			v.usageOf(x, t.now, t.addUsage)
		}
	}
	for _, q := range old.queue.all() {
		e := q.experiment
		if since := v.queuedAt(e); !since.IsZero() {
			c := *e
			c.QueuedAt = since
			t.put(&c) // not a user change, so it keeps its ModifyIndex
		}
	}
}

// redateUsage applies a SetClock to usage.
func (t *tx) redateUsage(r redating, old tables) {
	today := DayOf(r.to)
	for k, row := range old.usage.from(UsageKey{Day: today + 1}) {
		t.drop(row)
		k.Day = min(today, k.Day-Day(r.back/dayLength))
		t.addUsage(k, row.Used)
	}
}
