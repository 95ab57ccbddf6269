package supervisor

import (
	"cmp"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/fsm/message"
)

// LimitChange is a new time limit for a running job.
type LimitChange struct {
	Limit time.Duration `json:"limit_ns"` // from the start of the job; 0 means none
	// Epoch and Index order the changes. One that is not newer than the previous one is ignored.
	Epoch uint64 `json:"epoch"`
	Index uint64 `json:"index"`
}

// Notice is a signal that a job gets some time before its limit, as with Slurm's --signal.
type Notice struct {
	Signal string        `json:"signal"` // such as SIGUSR1
	Before time.Duration `json:"before_ns"`
	Main   bool          `json:"main,omitempty"` // only the job's main process gets it
}

func (c LimitChange) after(o LimitChange) bool {
	return cmp.Or(cmp.Compare(c.Epoch, o.Epoch), cmp.Compare(c.Index, o.Index)) > 0
}

// noticeDelay is the minimum time before a notice, so that the job can set its trap first.
const noticeDelay = 10 * time.Second

// limitWarning returns how long before its time limit a job is asked for a checkpoint: enough to
// write a few GB, and little compared with the limit.
func limitWarning(limit time.Duration) time.Duration { return min(longestWarning, limit/10) }

// armLimit sets the timers of the time limit. A job that is already past a lowered limit still gets
// the time for a checkpoint.
func (j *job) armLimit() {
	j.spent = nil
	j.warning = nil
	j.notice = nil
	if limit := j.limit.Limit; limit > 0 {
		notice := limitWarning(limit)
		left := max(notice, limit-time.Since(j.begun))
		j.spent, j.warning = time.After(left), time.After(left-notice)
		if n := j.rec.Limits.Notice; n != nil {
			j.notice = time.After(max(left-n.Before, min(noticeDelay, left/2)))
		}
	}
}

func (j *job) opLimit(c *LimitChange) Answer {
	if c == nil || c.Limit < 0 {
		return Answer{Error: "the time limit is missing or negative"}
	}
	if !c.after(j.limit) {
		return Answer{OK: true}
	}
	old := j.limit.Limit
	j.limit = *c
	if c.Limit == old {
		return Answer{OK: true}
	}
	j.log.Info("time limit changed", "from", old, "to", c.Limit)
	if j.request.reason == ReasonTimeLimit && (c.Limit == 0 || c.Limit > old) {
		j.withdrawRequest(message.New("exit.left_before_extension"), 2*limitWarning(old))
	}
	j.noticed = false
	j.armLimit()
	return Answer{OK: true}
}

func (j *job) warnLimit() {
	if j.phase > draining || j.ice != nil {
		return
	}
	limit := j.limit.Limit
	if j.term != nil {
		j.say(message.New("job.time_limit_near", "limit", limit, "left", limitWarning(limit)).String())
	}
	if j.noticed { // a second request may interrupt the save
		return
	}
	n := j.hand(unix.SIGUSR1, request{reason: ReasonTimeLimit, message: j.limitReached()})
	j.log.Info("time limit is near; requesting a checkpoint", "limit", limit, "reached", n)
}

// giveNotice sends the signal that the job has declared, and returns how many processes got it.
func (j *job) giveNotice(why request) (n int) {
	notice := j.rec.Limits.Notice
	if notice == nil || j.phase > draining || j.ice != nil {
		return 0
	}
	sig := unix.SignalNum(notice.Signal)
	if !notice.Main {
		n = j.hand(sig, why)
	} else if caught, _ := handlers(j.main.PID); j.status == nil && caught.Has(sig) && j.tell(j.main, sig) {
		n = 1
	}
	if n > 0 {
		j.request = why
	}
	return n
}

func (j *job) limitReached() string {
	return message.New("job.time_limit", "limit", (j.limit.Limit + j.rec.Limits.Spent).Round(time.Millisecond)).Encode()
}
