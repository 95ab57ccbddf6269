package supervisor

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/cgroup"
	"github.com/deveronica/cvlab/fsm/message"
)

// phase is how far the job is on its way out. It only grows.
type phase int

const (
	running   phase = iota
	draining        // the main process has ended, others go on
	lingering       // those others have got SIGTERM, since they did nothing
	stopping        // somebody asked for the end: first SIGTERM to those who may save something, then to all
	killing         // everything gets SIGKILL, again and again until nothing is left
)

func (p phase) String() string {
	return [...]string{"running", "draining", "lingering", "stopping", "killing"}[p]
}

// job is the state of the one job, owned by loop: no lock, one thing at a time.
type job struct {
	rec   Record
	main  Proc
	group *cgroup.Group
	log   *slog.Logger
	out   io.Writer // the job's output, for what it has to be told; may be nil

	phase    phase
	reason   string
	message  string
	begun    time.Time
	status   *syscall.WaitStatus // of the main process, nil while it lives
	endedAt  time.Time           // when it ended
	timer    *time.Timer         // next step of the phase
	due      time.Time           // when the phase ends
	request  request             // the newest one for a checkpoint
	rest     *background         // what goes on after the main process; nil while that lives
	failure  *syscall.WaitStatus // of work in the background
	intended bool                // that failure is a helper that the script has stopped
	first    []Proc              // those who heard of the end first, while the others wait for them
	heard    bool                // the supervisor was told to end, and that has been dealt with
	refused  map[Proc]bool       // those who could not be signalled, so that it is said once
	pause    time.Duration       // between two rounds of killing
	lease    Lease
	ice      *freezer      // set while the job is frozen, or on its way there
	still    bool          // everything of it stands still
	since    time.Duration // CLOCK_BOOTTIME of the freeze
	held     string        // why it is frozen for good; "" if it is not
	alarm    *alarm        // for the next step of the lease, or of a freeze that is not complete
	wait     wait
	term     *terminal // nil for a job in which nobody works
	idle     idleness  // of an interactive job
	sessions sessions
	// containers are those that its script starts. It is nil in a trial.
	containers *ownContainers
	// idleLook is when that is looked at next; nil for never.
	idleLook <-chan time.Time
	limit    LimitChange      // the current time limit
	spent    <-chan time.Time // its time limit
	warning  <-chan time.Time // a little before that
	notice   <-chan time.Time // when the job has asked to be told
	noticed  bool             // it has been told
}

func newJob(rec Record, main Proc, group *cgroup.Group, a *alarm, log *slog.Logger) *job {
	timer := time.NewTimer(time.Hour)
	timer.Stop()
	return &job{
		rec: rec, main: main, group: group, alarm: a, log: log, timer: timer, pause: 10 * time.Millisecond,
		begun: time.Now(), refused: map[Proc]bool{}, limit: LimitChange{Limit: rec.Limits.TimeLimit},
	}
}

// loop stands over the job until nothing of it lives. The end of ctx means stop. Between two events
// it sleeps: the job is to have the machine.
func (j *job) loop(ctx context.Context, asks <-chan ask, deaths <-chan death) {
	defer j.endWait()
	j.armLimit()
	if j.term != nil && j.idle.limit > 0 {
		j.idleLook = time.After(j.idle.pause())
	}
	for {
		told := ctx.Done()
		if j.heard {
			told = nil
		}
		j.setAlarm()
		select {
		case d := <-deaths:
			if d.all {
				j.awaitShutdown(ctx)
				return
			}
			j.died(d)
		case <-j.sessions.poll:
			j.awaitDisconnect()
		case <-told:
			if j.shutDown(deaths) {
				return
			}
		case <-j.warning:
			j.warnLimit()
		case <-j.notice:
			j.noticed = j.giveNotice(request{reason: ReasonTimeLimit, message: j.limitReached()}) > 0
		case <-j.spent:
			j.stop(ReasonTimeLimit, j.limitReached(), j.rec.Limits.Grace)
		case <-j.idleLook:
			j.lookIdle()
		case <-j.timer.C:
			j.next()
		case <-j.wait.over:
			j.endWait()
		case <-j.alarm.rings:
			j.keepLease(Boottime())
		case q := <-asks:
			q.reply <- j.do(q.req)
		}
	}
}

// do acts on the job inside its loop, so it must not wait for anything.
func (j *job) do(r Request) Answer {
	a := Answer{OK: true}
	switch r.Op {
	case OpStatus:
	case OpStop:
		j.opStop(r)
	case OpSignal:
		a = j.opSignal(r)
	case OpLimit:
		a = j.opLimit(r.Limit)
	case OpRenew:
		j.opRenew(r)
	case OpUse:
		if j.term != nil {
			j.term.use()
		}
	case OpSession:
		a = j.opSession()
	case OpRevoke: // the cluster has given it up, at once and for ever
		j.fence(ReasonRevoked, message.Decode(r.Why))
	case OpFreeze:
		j.opFreeze(r)
	case OpWait:
		j.opWait()
	default:
		return Answer{Error: fmt.Sprintf("unknown operation %q", r.Op)}
	}
	a.PID, a.Phase, a.Frozen, a.Held = j.main.PID, j.phase.String(), j.ice != nil, j.held
	if a.Frozen {
		a.FrozenNS = int64(Boottime() - j.since)
	}
	return a
}

func (j *job) opStop(r Request) {
	grace := j.rec.Limits.Grace
	if r.GraceS != nil {
		grace = time.Duration(*r.GraceS * float64(time.Second))
	}
	j.stop(ReasonStopped, r.Why, grace)
}

// opSignal gives the signal to those who wait for it and to nobody else.
func (j *job) opSignal(r Request) Answer {
	sig := unix.SignalNum(r.Signal)
	if sig == 0 {
		return Answer{Error: fmt.Sprintf("unknown signal %q, use a name like SIGUSR1", r.Signal)}
	}
	why := request{reason: ReasonStopped, message: LeftOnRequest().Encode()}
	reached := j.hand(sig, why)
	if reached == 0 && sig == unix.SIGUSR1 {
		reached = j.giveNotice(why)
	}
	return Answer{OK: true, Reached: reached}
}

// LeftOnRequest returns the exit message of a job that ended after OpSignal asked for a checkpoint.
func LeftOnRequest() message.Message { return message.New("job.died_of_request") }

// request is the reason for which a checkpoint was requested. A job that exits afterward, with any
// code, has ended for that reason: many programs save and exit when they receive the signal.
type request struct {
	reason, message string
	expires         time.Time // zero if the job is about to be stopped anyway
}

// hand gives the signal to those who wait for it and says how many they were.
func (j *job) hand(sig unix.Signal, why request) int {
	if !j.unfinished() {
		return 0 // only idle helpers are left
	}
	n := 0
	for _, p := range j.look().waitFor(sig) {
		if j.tell(p.ID, sig) {
			n++
		}
	}
	if n > 0 && sig == unix.SIGUSR1 {
		j.request = why
	}
	return n
}
