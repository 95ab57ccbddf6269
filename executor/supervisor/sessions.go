package supervisor

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/internal/session"
	"github.com/deveronica/cvlab/executor/lib/proc"
)

const (
	// maxSessions limits the open connections of an attempt, each of which costs a process.
	maxSessions = 64
	// maxSessionLog limits what one session can write to the supervisor's log, in bytes.
	maxSessionLog = 4 << 10
	// disconnectLimit is how long sessions may take to close their connections after the job's end.
	disconnectLimit = session.EndDelay + 2*time.Second
	// disconnectPoll is the interval at which that is checked.
	disconnectPoll = 20 * time.Millisecond
)

// Errors of DialSession. A supervisor sends their text, which therefore must not change.
var (
	ErrNoSessions      = errors.New("the attempt was started by a version of cvlab without sessions")
	ErrNotAccepting    = errors.New("the attempt is frozen or stopping")
	ErrTooManySessions = errors.New("the attempt has too many open sessions")
)

// DialSession asks the supervisor of dir to start a session, and returns the connection to it.
func DialSession(ctx context.Context, dir, nonce string) (net.Conn, error) {
	a, err := Ask(ctx, dir, nonce, Request{Op: OpSession})
	if a.file != nil {
		defer a.file.Close()
	}
	switch {
	case err == nil && a.file != nil:
		return net.FileConn(a.file)
	case err == nil:
		return nil, errors.New("the supervisor's response has no connection; the node may have too many open files")
	case strings.HasPrefix(a.Error, "unknown operation"):
		return nil, ErrNoSessions
	case a.Error == ErrNotAccepting.Error(), a.Error == jobEnded:
		return nil, ErrNotAccepting
	case a.Error == ErrTooManySessions.Error():
		return nil, ErrTooManySessions
	}
	return nil, err
}

// InSession reports whether a process of an attempt was started through a session, rather than by
// the job.
func InSession(l Life, pid int) bool {
	for pid > 1 && pid != l.Supervisor.PID {
		if hasEnv(pid, sessionMark(l.Nonce)) {
			return true
		}
		s, err := proc.Of(pid).Stat()
		if err != nil {
			return false
		}
		pid = s.Parent
	}
	return false
}

func sessionMark(nonce string) string { return session.MarkVariable + "=" + Mark(nonce) }

// sessions tracks the session processes of a job. Each is a subreaper that outlives what its client
// starts, so all processes of a session are its descendants. Only the job's loop uses the fields
// that are not safe for concurrent use.
type sessions struct {
	ns namespace // of the job
	// roots holds the supervisor's children that belong to sessions, until they are reaped. It is
	// nil until the first session starts.
	roots   map[int]bool
	open    atomic.Int32 // connections
	readers sync.WaitGroup
	reports sync.Map         // the net.Conn of each reader
	ending  time.Time        // when the job's last process exited; zero until then
	poll    <-chan time.Time // set while connections are closing
}

// opSession starts a session process and returns the other end of its connection.
func (j *job) opSession() Answer {
	switch {
	case j.ice != nil || j.phase > draining || !j.sessions.ending.IsZero():
		return Answer{Error: ErrNotAccepting.Error()}
	case j.sessions.open.Load() >= maxSessions:
		return Answer{Error: ErrTooManySessions.Error()}
	}
	conn, err := j.startSession()
	if err != nil {
		j.log.Warn("start a session", "error", err)
		return Answer{Error: "start a session: " + err.Error()}
	}
	return Answer{OK: true, file: conn}
}

// startSession forks a stage that becomes the session process. It does not wait for the stage,
// which may block on the user's file systems.
func (j *job) startSession() (conn *os.File, err error) {
	var ours, theirs [3]*os.File // the connection, the report and the plan
	defer func() {
		for i := range ours {
			_ = theirs[i].Close() // nil if it was not created
			if err != nil {
				_ = ours[i].Close()
			}
		}
	}()
	for i := range ours {
		if ours[i], theirs[i], err = stageSocket(); err != nil {
			return nil, err
		}
	}
	report, err := net.FileConn(ours[1]) // unlike the file, it can be closed during a read
	if err != nil {
		return nil, err
	}
	rec := sessionRecord(j.rec)
	pid, err := j.forkSession([]uintptr{theirs[0].Fd(), theirs[0].Fd(), theirs[1].Fd(), theirs[2].Fd()})
	if err != nil {
		return nil, errors.Join(err, report.Close())
	}
	_ = ours[1].Close()
	s := &j.sessions
	if s.roots == nil {
		s.roots = map[int]bool{}
	}
	s.roots[pid] = true
	s.open.Add(1)
	s.reports.Store(report, nil)
	s.readers.Go(func() {
		defer s.open.Add(-1)
		defer s.reports.Delete(report)
		err := json.NewEncoder(ours[2]).Encode(stagePlan{Record: rec, Parent: os.Getpid(), Session: true, Join: s.ns.root != nil})
		if err = errors.Join(err, ours[2].Close()); err != nil {
			j.log.Warn("start a session", "error", err)
		}
		j.readReport(report)
	})
	return ours[0], nil
}

// sessionRecord returns the record of a session process. In a container run that process starts on
// the host, like the job's launcher.
func sessionRecord(rec Record) Record {
	key := sha256.Sum256([]byte("cvlab host key " + rec.Nonce))
	rec = launcherOf(rec)
	rec.Argv = append([]string{os.Args[0]}, trialArguments(session.Argument)...)
	rec.Env = slices.Concat(rec.Env, []string{
		markVar + "=" + Mark(rec.Nonce), sessionMark(rec.Nonce), session.KeyVariable + "=" + hex.EncodeToString(key[:]),
	})
	return rec
}

// forkSession starts the stage of a session.
func (j *job) forkSession(files []uintptr) (int, error) {
	runtime.LockOSThread() // never unlocked, because the session dies with the thread that forked it
	defer plainOOM(j.log)()
	sys := &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	if ns := j.sessions.ns; ns.root != nil {
		sys = inNamespace(*sys)
		files = append(files, ns.mounts.Fd(), ns.root.Fd())
	}
	env := environ(markVar+"="+Mark(j.rec.Nonce), sessionMark(j.rec.Nonce))
	argv := append([]string{os.Args[0]}, trialArguments(stageWord)...)
	return fork(proc.Executable, argv, &syscall.ProcAttr{Dir: "/", Env: env, Files: files, Sys: sys}, j.group, j.log)
}

// readReport handles the standard error of a session process until its connection ends.
func (j *job) readReport(report net.Conn) {
	defer report.Close()
	lines := bufio.NewReader(report)
	logged := 0
	for {
		line, _, err := lines.ReadLine()
		switch {
		case err != nil:
			return
		case len(line) == 0 && j.term != nil:
			j.term.use()
		case len(line) > 0 && logged < maxSessionLog:
			logged += len(line) + 64 // the log's own fields
			j.log.Info("session", "message", string(line))
		}
	}
}

// split separates the job's processes from those of sessions. Parents must precede their children
// in all, or carry the same mark.
func (j *job) split(all []proc.Stat) (own, guests []proc.Stat) {
	if j.sessions.roots == nil {
		return all, nil
	}
	self := os.Getpid()
	inSession := map[int]bool{}
	for _, s := range all {
		guest, listed := inSession[s.Parent]
		if !listed {
			// The mark identifies the orphans of a session process that was killed, and sessions in
			// a Docker container.
			guest = j.sessions.roots[s.PID] || hasEnv(s.PID, sessionMark(j.rec.Nonce))
		}
		inSession[s.PID] = guest
		if !guest {
			own = append(own, s)
			continue
		}
		guests = append(guests, s)
		if s.Parent == self {
			j.sessions.roots[s.PID] = true
		}
	}
	return own, guests
}

// own returns the supervisor's descendants that belong to the job.
func (j *job) own() []proc.Stat {
	own, _ := j.split(proc.Descendants(os.Getpid()))
	return own
}

// hasOwn reports whether any process of the job is left.
func (j *job) hasOwn() bool {
	// A scan can miss a process that is forked during it by one that then exits, so it is repeated.
	return hasChildren() && (j.sessions.roots == nil || len(j.own()) > 0 || len(j.own()) > 0)
}

// endSessions asks the sessions to disconnect if the job has no process left.
func (j *job) endSessions() {
	s := &j.sessions
	if s.roots == nil || j.status == nil || !s.ending.IsZero() || j.hasOwn() {
		return
	}
	s.ending = time.Now()
	_, guests := j.split(proc.Descendants(os.Getpid()))
	for _, p := range guests {
		if p.Parent == os.Getpid() {
			j.tell(p.ID, unix.SIGTERM)
		}
	}
	s.poll = time.After(disconnectPoll)
}

// awaitDisconnect stops the remaining processes of sessions once their connections are closed.
func (j *job) awaitDisconnect() {
	s := &j.sessions
	if s.open.Load() > 0 && time.Since(s.ending) < disconnectLimit {
		s.poll = time.After(disconnectPoll)
		return
	}
	s.poll = nil
	j.signal(unix.SIGTERM)
	j.signal(unix.SIGCONT)
	if j.phase == draining {
		j.phase = lingering
		j.set(j.rec.Limits.Linger)
	} else {
		j.shortenGrace(j.rec.Limits.Linger)
	}
}

// closeSessions is called after the loop. It kills a session that started just as the job's last
// process was reaped, and that nothing else would wait for.
func (j *job) closeSessions() {
	s := &j.sessions
	for s.roots != nil && hasChildren() {
		j.signal(unix.SIGKILL)
		_, _ = unix.Wait4(-1, nil, unix.WALL, nil) // the condition checks again
	}
	for report := range s.reports.Range { // a process outside the run may hold the other end
		_ = report.(net.Conn).Close()
	}
	s.readers.Wait()
}

// executeSession replaces a stage with the session process. If the run's mounts or directory are
// unavailable, that process starts anyway in order to tell the client why.
func executeSession(plan stagePlan) error {
	rec := plan.Record
	var failed error
	if plan.Join {
		failed = joinNamespace()
	}
	if rec.Account != nil {
		unix.Umask(int(rec.Account.Umask))
		if err := unix.Prctl(unix.PR_SET_KEEPCAPS, 1, 0, 0, 0); err != nil {
			return fmt.Errorf("keep capabilities: %w", err)
		}
	}
	if err := becomeJob(rec, plan.Parent); err != nil {
		return err
	}
	if failed == nil {
		failed = os.Chdir(rec.Dir)
	}
	if failed != nil {
		rec.Env = append(rec.Env, session.ErrorVariable+"=cannot enter the run: "+failed.Error())
	}
	err := syscall.Exec(proc.Executable, rec.Argv, rec.Env)
	if errors.Is(err, unix.EACCES) && rec.Account != nil {
		// Only root may execute this file. The capability is lost in the exec.
		const override = 1 << unix.CAP_DAC_OVERRIDE
		sets := [2]unix.CapUserData{{Effective: override, Permitted: override}}
		if err = unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0]); err == nil {
			err = syscall.Exec(proc.Executable, rec.Argv, rec.Env)
		}
	}
	return fmt.Errorf("run the session process: %w", err)
}
