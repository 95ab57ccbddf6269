package fsm

import (
	"cmp"
	"maps"
	"math/bits"
	"strings"
	"time"
)

// VersionOfUsage is from when on the state keeps what people have used, and machines tell how long GPUs were held idle.
const VersionOfUsage = 6

// Day counts the days since 1970 in UTC.
type Day int

const dayLength = 24 * time.Hour

// DayOf gives the day of a time.
func DayOf(t time.Time) Day { return Day(t.Unix() / int64(dayLength/time.Second)) }

// Begin is the midnight with which the day begins.
func (d Day) Begin() time.Time { return time.Unix(int64(d)*int64(dayLength/time.Second), 0).UTC() }

// Millis is a time in milliseconds: whole numbers add up to the same on every machine, and have room for centuries of many GPUs.
type Millis int64

// Seconds gives it in seconds.
func (m Millis) Seconds() float64 { return float64(m) / 1000 }

func (m Millis) duration() time.Duration { return time.Duration(m) * time.Millisecond }

func toMillis(d time.Duration) Millis { return Millis(d.Milliseconds()) }

func millisBetween(from, to time.Time) Millis { return Millis(max(0, to.Sub(from).Milliseconds())) }

// UsageKey says whose usage it is, and when and where it was.
type UsageKey struct {
	Day     Day    `json:"day"`
	User    string `json:"user"`
	Project string `json:"project"`
	Node    string `json:"node"` // ID
}

func (k UsageKey) compare(o UsageKey) int {
	return cmp.Or(cmp.Compare(k.Day, o.Day), strings.Compare(k.User, o.User), strings.Compare(k.Project, o.Project), strings.Compare(k.Node, o.Node))
}

// Used is what attempts have used. Times of GPUs count each GPU.
type Used struct {
	// Runs are experiments that started for the first time, Starts all starts, and Waited how long these had waited in the queue.
	Runs   int    `json:"runs,omitempty"`
	Starts int    `json:"starts,omitempty"`
	Waited Millis `json:"waited,omitempty"`
	// GPUTime is how long GPUs were held. For Measured of it the driver has told their load, and for Idle of that they did nothing.
	GPUTime  Millis `json:"gpu_time,omitempty"`
	Measured Millis `json:"measured,omitempty"`
	Idle     Millis `json:"idle,omitempty"`
	// Ended counts the attempts that have ended, by their class.
	Ended map[Class]int `json:"ended,omitempty"`
}

// Add adds another usage. It changes no map that others may have.
func (u *Used) Add(o Used) {
	u.Runs += o.Runs
	u.Starts += o.Starts
	u.Waited += o.Waited
	u.GPUTime += o.GPUTime
	u.Measured += o.Measured
	u.Idle += o.Idle
	if len(o.Ended) == 0 {
		return
	}
	ended := maps.Clone(u.Ended)
	if ended == nil {
		ended = map[Class]int{}
	}
	// In any order: sums are the same.
	for class, n := range o.Ended {
		ended[class] += n
	}
	u.Ended = ended
}

// usageRow is what the attempts that have ended have used.
type usageRow struct {
	UsageKey
	Used
}

// GPULoad is what a machine has measured of the GPUs of an attempt, as in Used.
type GPULoad struct {
	Measured Millis `json:"measured,omitempty"`
	Idle     Millis `json:"idle,omitempty"`
	// Memory is the most that its processes have had of one GPU's memory, in bytes; 0 if the driver does not tell.
	Memory uint64 `json:"memory,omitempty" since:"7"`
}

// used is what a part has used of GPUs since it began.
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

// spread divides usage of GPUs among the days from one time to another. The days add up to the whole.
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

// share gives m·part/whole, exactly: floating-point numbers differ between processors. part is at most whole.
func (m Millis) share(part, whole uint64) Millis {
	high, low := bits.Mul64(uint64(m), part)
	quotient, _ := bits.Div64(high, low, whole)
	return Millis(quotient)
}

// usageOf gives what an attempt has used, until now if it runs.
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
	if !a.Open() && (!a.StartedAt.IsZero() || a.Class == ClassStartFailed && !a.Lacks) {
		add(of(DayOf(a.EndedAt), a.Blamed().Node), Used{Ended: map[Class]int{a.Class: 1}})
	}
}

// began is when an attempt started. That of an adopted one comes from its machine's clock, which may be years behind.
func (e *Experiment) began(a *Attempt) time.Time {
	if a.StartedAt.Before(e.CreatedAt) {
		return e.CreatedAt
	}
	return a.StartedAt
}

// imported says whether an attempt has run elsewhere.
func (e *Experiment) imported(a *Attempt) bool { return e.Origin != "" && a.Number == 1 }

func (v View) startedBefore(a *Attempt) bool {
	for old := v.Attempt(a.Previous); old != nil; old = v.Attempt(old.Previous) {
		if !old.StartedAt.IsZero() {
			return true
		}
	}
	return false
}

// Usage gives what was used from a day on, by day, person, project and machine; what runs counts until now. The same key may come several
// times.
func (v View) Usage(from Day, now time.Time, add func(UsageKey, Used)) {
	late := func(k UsageKey, u Used) {
		if k.Day >= from {
			add(k, u)
		}
	}
	if v.Version() < VersionOfUsage {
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

// UsedBy gives what all attempts of an experiment have used, and how long it has waited, until now.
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
	if e.Status == Pending || e.Status == Running && newest != nil && newest.StartedAt.IsZero() {
		if since, waits := v.waitsSince(e); waits {
			all.Waited += millisBetween(since, now)
		}
	}
	return all
}

// tally keeps what an attempt that has ended has used.
func (t *tx) tally(a *Attempt) {
	if t.meta.version() >= VersionOfUsage {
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

// beginUsage brings a state to where it would be if it had kept usage from the start, as far as it remembers.
func (t *tx) beginUsage() {
	old := t.tables // what is walked does not change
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
			t.put(&c) // nobody has changed it, so it keeps its ModifyIndex
		}
	}
}

// redateUsage is the part of a SetClock that concerns usage.
func (t *tx) redateUsage(r redating, old tables) {
	today := DayOf(r.to)
	for k, row := range old.usage.from(UsageKey{Day: today + 1}) {
		t.drop(row)
		k.Day = min(today, k.Day-Day(r.back/dayLength))
		t.addUsage(k, row.Used)
	}
}
