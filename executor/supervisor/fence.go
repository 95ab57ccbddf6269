package supervisor

import (
	"cmp"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/fsm/message"
)

// setAlarm has keepLease called when there is something to do for it.
func (j *job) setAlarm() {
	at := j.lease.Next()
	switch {
	case j.phase == killing:
		at = 0
	case j.ice != nil && !j.still:
		at = j.ice.next
	}
	if err := j.alarm.set(at); err != nil {
		j.fence(ReasonLeaseExpired, message.New("job.lease_unwatched", "error", err.Error()))
	}
}

// keepLease does what the lease asks for at now (CLOCK_BOOTTIME). It needs nobody: the daemon may be dead.
func (j *job) keepLease(now time.Duration) {
	switch j.lease.Step(now) {
	case LeaseWarn:
		if j.phase <= draining {
			n := j.hand(unix.SIGUSR1, request{reason: ReasonLeaseExpired, message: message.New("job.lease_ended", "lease", j.lease.String()).Encode()})
			j.log.Warn("no contact with the cluster; requesting a checkpoint", "lease", j.lease.String(), "left", j.lease.Warning(), "reached", n)
		}
	case LeaseFreeze:
		if j.containers.mayRun() { // another daemon's processes cannot be frozen
			j.fence(ReasonLeaseExpired, message.New("job.lease_ended", "lease", j.lease.String()))
			break
		}
		j.log.Warn("lease expired without contact with the cluster; freezing the job", "lease", j.lease.String())
		j.freeze(now)
	case LeaseKill:
		j.fence(ReasonLeaseExpired, message.New("job.lease_ended", "lease", j.lease.String()))
	}
	if j.ice == nil || j.still || j.phase == killing {
		return
	}
	switch {
	case j.ice.round(now):
		j.still = true
		j.log.Info("frozen")
	case time.Now().After(j.ice.limit) && j.held != "":
		j.fence(ReasonRevoked, message.New("job.not_frozen", "why", message.Decode(j.held)))
	case time.Now().After(j.ice.limit):
		j.fence(ReasonLeaseExpired, message.New("job.lease_ended_not_frozen", "lease", j.lease.String()))
	}
}

// freeze begins to let nothing of the job execute. What is frozen already stays as it is.
func (j *job) freeze(now time.Duration) {
	if j.phase != killing && j.ice == nil {
		j.endWait()
		j.ice, j.still, j.since = newFreezer(j.group, os.Getpid(), now), false, now
	}
}

// opFreeze freezes an attempt that nobody in the cluster vouches for. Only a person can end that, by ending the attempt.
func (j *job) opFreeze(r Request) {
	if j.held == "" {
		j.held = cmp.Or(r.Why, message.New("job.frozen_on_request").Encode())
		j.log.Warn("frozen permanently", "why", j.held)
	}
	if j.containers.mayRun() {
		j.fence(ReasonRevoked, message.New("job.not_frozen", "why", message.Decode(j.held)))
	}
	j.freeze(Boottime())
}

// fence ends the job without any grace.
func (j *job) fence(reason string, why message.Message) {
	if j.reason == "" && j.unfinished() {
		j.reason, j.message = reason, why.Encode()
	}
	if j.phase != killing {
		j.kill()
	}
}

// opRenew takes the cluster's word that the attempt is still the one, asked for at SentNS.
func (j *job) opRenew(r Request) {
	now := Boottime()
	j.keepLease(now) // what is over is frozen first: only a question sent after that thaws
	if j.lease.Renew(time.Duration(r.SentNS), now) && j.ice != nil && j.held == "" && j.phase != killing {
		j.log.Info("lease renewed; resuming the job")
		if err := j.ice.thaw(); err != nil {
			j.log.Error("thaw", "error", err)
		}
		j.ice = nil
	}
	if j.request.reason == ReasonLeaseExpired && !j.lease.warned {
		j.withdrawRequest(LeftOnRequest(), j.lease.Warning())
	}
}
