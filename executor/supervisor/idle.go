package supervisor

import (
	"os"
	"time"

	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm/message"
)

// idleness decides when an interactive job is stopped for being idle. It does not read the clock or
// /proc itself.
type idleness struct {
	limit  time.Duration
	busy   time.Time // time of the last activity
	ticks  uint64    // total CPU ticks (100/s) at the previous check
	at     time.Time // time of that check
	warned bool
}

// idleStep is the outcome of an idle check on an interactive job.
type idleStep int

const (
	idleGoesOn idleStep = iota
	idleWarn            // the job will be stopped soon
	idleWoken           // there was activity after the warning
	idleOver
)

// warning returns how long before the stop users are warned.
func (i *idleness) warning() time.Duration { return min(5*time.Minute, i.limit/3) }

// look records the activity since the previous check. used is when a user last worked with the job,
// or the job last produced output.
func (i *idleness) look(now, used time.Time, ticks uint64) idleStep {
	computed := float64(ticks - min(i.ticks, ticks))
	if i.at.IsZero() || (computed >= busyShare*second*now.Sub(i.at).Seconds() && computed > 0) {
		used = now
	}
	if used.After(i.busy) {
		i.busy = used
	}
	i.at = now
	i.ticks = ticks
	idle := now.Sub(i.busy)
	switch {
	case idle >= i.limit:
		return idleOver
	case idle >= i.limit-i.warning() && !i.warned:
		i.warned = true
		return idleWarn
	case idle < i.limit-i.warning() && i.warned:
		i.warned = false
		return idleWoken
	}
	return idleGoesOn
}

// pause returns the delay until the next check.
func (i *idleness) pause() time.Duration {
	return max(min(i.limit/20, time.Minute), 10*time.Millisecond)
}

// lookIdle warns the users of an idle interactive job, and later stops it.
func (j *job) lookIdle() {
	defer func() { j.idleLook = time.After(j.idle.pause()) }()
	if j.ice != nil { // a frozen job can neither work nor be used
		j.term.use()
	}
	var ticks uint64
	for _, p := range proc.Descendants(os.Getpid()) {
		ticks += p.TotalTicks
	}
	switch j.idle.look(time.Now(), j.term.lastUsed(), ticks) {
	case idleWarn:
		j.say("\a" + message.New("job.idle_warning", "idle", j.idle.limit-j.idle.warning(), "left", j.idle.warning()).String())
	case idleWoken:
		j.say(message.New("job.idle_woken").String())
	case idleOver:
		if j.phase <= draining {
			j.stop(ReasonTimeLimit, message.New("job.idle_limit", "limit", j.idle.limit).Encode(), j.rec.Limits.Grace)
		}
	}
}
