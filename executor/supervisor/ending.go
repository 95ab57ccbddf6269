package supervisor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm/message"
)

const (
	// saveLook is how often those who may save something are looked at, while the others wait for them.
	saveLook = 100 * time.Millisecond
	// A shutdown of the machine sends SIGTERM to all processes, in any order. When a job died of one that nobody here sent, the supervisor's own
	// may come so much later; another end may be the consequence, too.
	termWait  = 2 * time.Second
	otherWait = 100 * time.Millisecond
	// successShare limits that wait after exit code 0 to this fraction of the job's time.
	successShare = 1000
)

// stop begins the end, or hastens it. Only the first reason counts, and none if all work was done before.
func (j *job) stop(reason, message string, grace time.Duration) {
	unfinished := j.unfinished()
	if j.reason == "" && unfinished {
		j.reason, j.message = reason, message
	}
	if j.term != nil && j.phase <= draining {
		j.say(decoded(message))
	}
	switch {
	case j.phase == killing:
	case grace == 0 || j.ice != nil: // what is frozen may not execute, not even to end in order
		j.kill()
	case j.phase == stopping, j.phase == lingering:
		j.hasten(grace)
		j.phase = stopping
	default:
		if !unfinished {
			grace = min(grace, j.rec.Limits.Linger)
		}
		j.log.Info("stopping", "reason", reason, "message", message, "grace", grace)
		j.phase = stopping
		j.set(grace)
		j.endInOrder(grace)
	}
}

// decoded gives the text of a reason.
func decoded(why string) string { return message.Decode(why).String() }

// hangUp tells the program of a terminal that nobody is there any more: shells do not mind SIGTERM.
func (j *job) hangUp() {
	if j.term != nil {
		j.tell(j.main, unix.SIGHUP)
	}
}

// unfinished says whether an end now would cut work off.
func (j *job) unfinished() bool {
	if j.status == nil {
		return true
	}
	return j.phase == draining && !j.rest.main.failed && j.rest.unfinished(leftBehind(), time.Now())
}

// endInOrder tells those first who may save something, and everybody at once if there is nobody like that.
func (j *job) endInOrder(grace time.Duration) {
	first, hold := lookAround(os.Getpid()).endFirst()
	if len(first) == 0 {
		j.endAll()
		return
	}
	for _, p := range hold { // or they would go on with their next command
		j.tell(p.Proc, unix.SIGSTOP)
	}
	for _, p := range first {
		if j.tell(p.Proc, unix.SIGTERM) {
			j.first = append(j.first, p.Proc)
		}
		j.tell(p.Proc, unix.SIGCONT) // a stopped process would not see it
	}
	j.log.Info("signaling processes that handle SIGTERM first", "processes", len(first), "held", len(hold), "grace", grace)
	j.timer.Reset(min(saveLook, grace))
}

// awaitFirst tells the others once those who were told first have ended, or the grace is nearly over.
func (j *job) awaitFirst() {
	left := time.Until(j.due)
	if j.saving() && left > min(j.rec.Limits.Linger, j.rec.Limits.Grace/4) {
		j.timer.Reset(min(saveLook, left))
		return
	}
	told := map[Proc]bool{}
	for _, p := range j.first {
		told[p] = true
	}
	j.hangUp()
	ended := !j.saving()
	j.first = nil
	for _, s := range descendants(os.Getpid()) {
		if !told[s.Proc] {
			j.tell(s.Proc, unix.SIGTERM)
			j.tell(s.Proc, unix.SIGCONT)
		}
	}
	if ended {
		left = min(left, j.rec.Limits.Linger)
	}
	j.set(max(0, left))
}

// saving says whether one of those who were told first still lives.
func (j *job) saving() bool {
	for _, p := range j.first {
		if s, err := readStat(p.PID); err == nil && s.Start == p.Start && s.state != 'Z' {
			return true
		}
	}
	return false
}

func (j *job) endAll() {
	j.signal(unix.SIGTERM)
	j.hangUp()
	j.signal(unix.SIGCONT)
}

func (j *job) died(d death) {
	if d.pid == j.main.PID {
		j.mainEnded(d)
	} else {
		j.othersEnded(d)
	}
}

// mainEnded decides what becomes of those who go on.
func (j *job) mainEnded(d death) {
	j.status = &d.status
	if j.term != nil {
		j.term.mainEnded(d.status, hasChildren())
	}
	defer func() { j.endedAt = time.Now() }() // to look at the others takes a while
	if j.request.reason != "" && j.reason == "" && (d.status.Signal() == unix.SIGUSR1 || d.status.ExitStatus() == 128+int(unix.SIGUSR1)) {
		j.reason, j.message = j.request.reason, j.request.message
	}
	switch {
	case j.phase == running:
		now := time.Now()
		main := mainRun{
			failed: d.status != 0 || j.reason != "", ended: Boottime(), lived: now.Sub(j.begun), used: d.used,
		}
		j.phase, j.rest = draining, newBackground(main, leftBehind(), now)
		j.set(firstLook)
	case j.phase == stopping && !j.saving():
		j.hasten(j.rec.Limits.Linger)
	}
}

// othersEnded takes note of work in the background that failed by itself. A helper that did little beside the main process does not count.
func (j *job) othersEnded(d death) {
	if j.phase != draining || j.failure != nil || d.status == 0 || d.status.Signal() == unix.SIGPIPE {
		return
	}
	main := j.rest.main
	launched := main.used < time.Second && (d.used >= main.used/4 || Boottime()-main.ended > time.Second/2)
	if d.used >= main.used || launched {
		j.failure, j.endedAt = &d.status, time.Now()
	}
}

// lookAtRest stops what goes on after the main process once nothing of it works.
func (j *job) lookAtRest() {
	now, left := time.Now(), leftBehind()
	if j.ice != nil { // what is frozen cannot work
		j.rest.worked = now
		j.rest.remember(left, now)
		j.set(j.rest.pause())
		return
	}
	if !j.rest.over(left, now) {
		j.set(j.rest.pause())
		return
	}
	why := idled(left)
	j.log.Info("stopping the job's remaining processes", "processes", why)
	if !j.rest.main.failed && len(left) > 0 {
		j.message = why.Encode()
		j.say(why.String())
	}
	j.phase = lingering
	j.endAll()
	j.set(j.rec.Limits.Linger)
}

// say puts a line into the job's output.
func (j *job) say(text string) {
	if j.out != nil {
		fmt.Fprintf(j.out, "cvlab: %s\n", text)
	}
}

// shutDown deals with a SIGTERM to the supervisor, after a moment for the deaths that came with it, since what they say is different
// afterwards. It says whether nothing is left.
func (j *job) shutDown(deaths <-chan death) bool {
	told := time.Now()
	for moment := time.After(otherWait / 2); ; {
		select {
		case d := <-deaths:
			if d.all {
				j.toldToEnd(told)
				return true
			}
			j.died(d)
		case <-moment:
			j.toldToEnd(told)
			return false
		}
	}
}

// toldToEnd is what SIGTERM to the supervisor means.
func (j *job) toldToEnd(at time.Time) {
	if j.heard {
		return
	}
	j.heard = true
	why := message.New("job.supervisor_ended").Encode()
	if j.reason == "" && j.status != nil && at.Sub(j.endedAt) <= j.shutdownWait() {
		j.reason, j.message = ReasonStopped, why
	}
	j.stop(ReasonStopped, why, j.rec.Limits.Grace)
}

// shutdownWait is how long after the end of the main process a SIGTERM to the supervisor may still tell why it ended.
func (j *job) shutdownWait() time.Duration {
	status := j.ended()
	if status != nil && (status.Signal() == unix.SIGTERM || status.ExitStatus() == 128+int(unix.SIGTERM)) {
		return termWait
	}
	return otherWait
}

// awaitShutdown finds out whether a job that ended by itself was in fact ended by the shutdown of its machine.
func (j *job) awaitShutdown(ctx context.Context) {
	status := j.ended()
	if j.reason != "" || j.heard || status == nil {
		return
	}
	wait := j.shutdownWait()
	if *status == 0 { // many trainings answer SIGTERM so; but nearly all such ends are true, and the next job waits for the GPU
		wait = min(wait, time.Since(j.begun)/successShare)
	}
	if backoff.Sleep(ctx, wait) != nil {
		j.toldToEnd(j.endedAt)
	}
}

// next does what is due.
func (j *job) next() {
	switch {
	case j.phase == draining:
		j.lookAtRest()
	case j.phase == stopping && len(j.first) > 0:
		j.awaitFirst()
	default:
		j.kill()
	}
}

// kill is one round of SIGKILL. Rounds go on because a process may fork between being listed and being killed, and
// because one that hangs in the kernel has to be waited for.
func (j *job) kill() {
	if j.phase != killing {
		j.log.Info("killing", "reason", j.reason)
	}
	j.phase = killing
	j.group.kill()
	j.signal(unix.SIGKILL)
	j.set(j.pause)
	j.pause = min(2*j.pause, time.Second)
}

func (j *job) signal(sig unix.Signal) {
	for _, s := range descendants(os.Getpid()) {
		j.tell(s.Proc, sig)
	}
}

// tell signals one process and says whether that worked. One that has ended meanwhile is no matter; one that belongs to somebody else is said.
func (j *job) tell(p Proc, sig unix.Signal) bool {
	err := signalProc(p, sig)
	if err != nil && !errors.Is(err, unix.ESRCH) && !j.refused[p] {
		j.refused[p] = true
		j.log.Warn("could not signal a process of the job", "pid", p.PID, "signal", unix.SignalName(sig), "error", err)
	}
	return err == nil
}

func (j *job) set(d time.Duration) {
	j.timer.Reset(d)
	j.due = time.Now().Add(d)
}

func (j *job) hasten(d time.Duration) {
	if j.due.After(time.Now().Add(d)) {
		j.set(d)
	}
}

// ended gives the status that counts: of the main process, or of the work that it left in the background. Nil if nobody knows.
func (j *job) ended() *syscall.WaitStatus {
	if j.status != nil && *j.status == 0 && j.failure != nil {
		return j.failure
	}
	return j.status
}

// exit says how it ended, once loop has returned.
func (j *job) exit() Exit {
	e := Exit{Token: j.rec.Token, Reason: j.reason, Message: j.message}
	if e.Reason == "" {
		e.Reason = ReasonExited
	}
	switch status := j.ended(); {
	case status == nil: // nobody waited for it: the kernel says that no child is left, so it has ended
		e.Code, e.Message = -1, message.New("job.exit_code_unknown").Encode()
	case status.Signaled():
		e.Signal = int(status.Signal())
		e.Code = 128 + e.Signal
	default:
		e.Code = status.ExitStatus()
	}
	return e
}
