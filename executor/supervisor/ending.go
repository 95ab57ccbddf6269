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
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm/message"
)

const (
	// saveLook is how often processes that may be saving are polled, while the others wait for
	// them.
	saveLook = 100 * time.Millisecond
	// A machine shutdown sends SIGTERM to all processes, in any order. If a job died of a SIGTERM
	// that the supervisor did not send, the supervisor's own may arrive up to termWait later. Other
	// exits may also result from a shutdown, and use otherWait.
	termWait  = 2 * time.Second
	otherWait = 100 * time.Millisecond
	// successShare limits that wait after exit code 0 to the job's run time divided by
	// successShare.
	successShare = 1000
)

// stop starts stopping the job, or speeds up a stop in progress. Only the first reason is recorded,
// and none if all work was already done.
func (j *job) stop(reason, message string, grace time.Duration) {
	unfinished := j.unfinished()
	if j.reason == "" && unfinished {
		j.reason = reason
		j.message = message
	}
	if j.term != nil && j.phase <= draining {
		j.say(decoded(message))
	}
	switch {
	case j.phase == killing:
	case grace == 0 || j.ice != nil: // a frozen job may not run, even to exit cleanly
		j.kill()
	case j.phase == stopping, j.phase == lingering:
		j.shortenGrace(grace)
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

// decoded returns the text of an encoded reason.
func decoded(why string) string { return message.Decode(why).String() }

// hangUp sends SIGHUP to the program of a terminal, because shells ignore SIGTERM.
func (j *job) hangUp() {
	if j.term != nil {
		j.tell(j.main, unix.SIGHUP)
	}
}

// unfinished reports whether stopping now would interrupt work.
func (j *job) unfinished() bool {
	if j.status == nil {
		return true
	}
	return j.phase == draining && !j.rest.main.failed && j.rest.unfinished(j.leftBehind(), time.Now())
}

// endInOrder first signals the processes that may save something. If there are none, it signals all
// processes together.
func (j *job) endInOrder(grace time.Duration) {
	first, hold := j.look().endFirst()
	if len(first) == 0 {
		j.endAll()
		return
	}
	for _, p := range hold { // or they would run their next command
		j.tell(p.ID, unix.SIGSTOP)
	}
	for _, p := range first {
		if j.tell(p.ID, unix.SIGTERM) {
			j.first = append(j.first, p.ID)
		}
		j.tell(p.ID, unix.SIGCONT) // a stopped process would not handle SIGTERM
	}
	j.log.Info("signaling processes that handle SIGTERM first", "processes", len(first), "held", len(hold), "grace", grace)
	j.timer.Reset(min(saveLook, grace))
}

// awaitFirst signals the remaining processes once those signaled first have exited, or the grace
// period is nearly over.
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
	for _, s := range toTerminate(j.programs()) {
		if !told[s.ID] {
			j.tellToEnd(s.ID)
			j.tell(s.ID, unix.SIGCONT)
		}
	}
	if ended {
		left = min(left, j.rec.Limits.Linger)
	}
	j.set(max(0, left))
}

// saving reports whether any of the processes signaled first is still alive.
func (j *job) saving() bool {
	for _, p := range j.first {
		if s, err := p.Dir().Stat(); err == nil && s.Start == p.Start && s.State != 'Z' {
			return true
		}
	}
	return false
}

func (j *job) endAll() {
	j.terminate()
	j.hangUp()
	j.signal(unix.SIGCONT)
}

func (j *job) died(d death) {
	switch {
	case j.sessions.roots[d.pid]: // never affects the result
		delete(j.sessions.roots, d.pid)
	case d.pid == j.main.PID:
		j.mainEnded(d)
	default:
		j.othersEnded(d)
	}
	j.endSessions()
}

// mainEnded handles the main process's exit, and decides what happens to the remaining processes.
func (j *job) mainEnded(d death) {
	j.status = &d.status
	if j.term != nil {
		j.term.mainEnded(d.status, j.hasOwn())
	}
	defer func() { j.endedAt = time.Now() }() // inspecting the others takes a while
	failed := d.status != 0 || j.reason != ""
	j.blameRequest()
	switch {
	case j.phase == running:
		now := time.Now()
		main := mainRun{failed: failed, ended: Boottime(), lived: now.Sub(j.begun), used: d.used}
		j.phase = draining
		j.rest = newBackground(main, j.leftBehind(), now)
		j.set(firstLook)
	case j.phase == stopping && !j.saving():
		j.shortenGrace(j.rec.Limits.Linger)
	}
}

// blameRequest attributes the job's end to the latest checkpoint request, unless it has a reason.
func (j *job) blameRequest() {
	r := j.request
	if j.reason == "" && r.reason != "" && (r.expires.IsZero() || time.Now().Before(r.expires)) {
		j.reason = r.reason
		j.message = r.message
	}
}

// withdrawRequest handles a checkpoint request whose cause is gone. The job may already be saving
// in order to exit, and must then be requeued. If it still runs after wait, it has only saved.
func (j *job) withdrawRequest(why message.Message, wait time.Duration) {
	j.request = request{reason: ReasonStopped, message: why.Encode(), expires: time.Now().Add(wait)}
}

// othersEnded records background work that failed on its own. A helper that did little compared
// with the main process does not count.
func (j *job) othersEnded(d death) {
	hasFailed := j.failure != nil && !j.intended
	if j.phase != draining || hasFailed || d.status == 0 || d.status.Signal() == unix.SIGPIPE {
		return
	}
	main := j.rest.main
	endsWithMain := Boottime()-main.ended <= time.Second/2
	launched := main.used < time.Second && (d.used >= main.used/4 || !endsWithMain)
	if d.used >= main.used || launched {
		j.failure = &d.status
		j.endedAt = time.Now()
		// A script's last act is often to stop its monitor. A shutdown looks the same at first, so
		// the failure counts until awaitShutdown has ruled that out.
		j.intended = endsWithMain && (d.status.Signal() == unix.SIGTERM || d.status.Signal() == unix.SIGKILL)
	}
}

// lookAtRest stops the processes that outlive the main process once none of them is working.
func (j *job) lookAtRest() {
	now := time.Now()
	left := j.leftBehind()
	if j.ice != nil { // frozen processes cannot work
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
	if !j.rest.main.failed && j.reason == "" && len(left) > 0 && !onlyPauses(left) {
		j.message = why.Encode()
		j.say(why.String())
	}
	j.phase = lingering
	j.endAll()
	j.set(j.rec.Limits.Linger)
}

// say writes a line to the job's output.
func (j *job) say(text string) {
	if j.out != nil {
		fmt.Fprintf(j.out, "cvlab: %s\n", text)
	}
}

// shutDown handles a SIGTERM to the supervisor. It first waits briefly for process exits caused by
// the same shutdown, because they would be interpreted differently afterward. It reports whether
// all processes have exited.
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

// toldToEnd stops the job after a SIGTERM to the supervisor.
func (j *job) toldToEnd(at time.Time) {
	if j.heard {
		return
	}
	j.heard = true
	why := message.New("job.supervisor_ended").Encode()
	if j.reason == "" && j.status != nil && at.Sub(j.endedAt) <= j.shutdownWait() {
		j.reason = ReasonStopped
		j.message = why
	}
	j.stop(ReasonStopped, why, j.rec.Limits.Grace)
}

// shutdownWait returns how long after the main process's exit a SIGTERM to the supervisor still
// counts as the cause of that exit.
func (j *job) shutdownWait() time.Duration {
	status := j.ended()
	if status != nil && (status.Signal() == unix.SIGTERM || status.ExitStatus() == 128+int(unix.SIGTERM)) {
		return termWait
	}
	return otherWait
}

// awaitShutdown determines whether a job that seemed to exit on its own was in fact stopped by a
// shutdown of its machine.
func (j *job) awaitShutdown(ctx context.Context) {
	status := j.ended()
	if j.reason != "" || j.heard || status == nil {
		return
	}
	wait := j.shutdownWait()
	if *status == 0 { // rarely due to SIGTERM; the next job needs the GPU
		wait = min(wait, time.Since(j.begun)/successShare)
	}
	if backoff.Sleep(ctx, wait) != nil {
		j.toldToEnd(j.endedAt)
	}
}

// next performs the step that is due.
func (j *job) next() {
	switch {
	case j.phase == draining && !j.sessions.ending.IsZero(): // awaitDisconnect continues
	case j.phase == draining:
		j.lookAtRest()
	case j.phase == stopping && len(j.first) > 0:
		j.awaitFirst()
	default:
		j.kill()
	}
}

// kill sends one round of SIGKILL. Rounds repeat because a process may fork between being listed
// and being killed, and because a process that hangs in the kernel must be waited for.
func (j *job) kill() {
	if j.phase != killing {
		j.log.Info("killing", "reason", j.reason)
	}
	j.phase = killing
	killGroup(j.group)
	j.signal(unix.SIGKILL)
	j.set(j.pause)
	j.pause = min(2*j.pause, time.Second)
}

func (j *job) signal(sig unix.Signal) {
	for _, s := range append(proc.Descendants(os.Getpid()), j.containers.processes()...) {
		j.tell(s.ID, sig)
	}
}

// tell signals one process and reports whether that succeeded. A process that has already exited is
// ignored; one that belongs to another user is logged.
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

func (j *job) shortenGrace(d time.Duration) {
	if j.due.After(time.Now().Add(d)) {
		j.set(d)
	}
}

// ended returns the status that counts: that of the main process, or of the work that it left in
// the background. It returns nil if the status is unknown.
func (j *job) ended() *syscall.WaitStatus {
	if j.status != nil && *j.status == 0 && j.failure != nil {
		return j.failure
	}
	return j.status
}

// exit returns the job's exit record, once loop has returned.
func (j *job) exit() Exit {
	j.blameRequest() // the work may have run in the background
	e := Exit{Token: j.rec.Token, Reason: j.reason, Message: j.message}
	status := j.ended()
	if e.Reason == "" {
		e.Reason = ReasonExited
		if j.intended {
			status = j.status
		}
	}
	switch {
	case status == nil: // not reaped, but no child is left, so it exited
		e.Code = -1
		e.Message = message.New("job.exit_code_unknown").Encode()
	case status.Signaled():
		e.Signal = int(status.Signal())
		e.Code = 128 + e.Signal
	default:
		e.Code = status.ExitStatus()
	}
	return e
}
