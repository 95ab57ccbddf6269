package supervisor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/backoff"
)

// patience is how long a supervisor tries to write the exit record to a disk that refuses. The place is paid for, so
// this takes a broken disk or a filesystem that copies on write.
const patience = 10 * time.Minute

// Command is the program "supervise DIR". It returns the code to exit with: 0 once the attempt has ended and is written
// down, 1 if not, 2 for wrong usage. When a daemon has started it, it hears on a line what DIR is, and after that attempt perhaps the next
// one; 0 if it never does.
func Command(args []string, stderr io.Writer) int {
	if len(args) != 1 {
		fmt.Fprintln(stderr, "usage: supervise DIR (the directory of one attempt; started by the daemon, not by hand)")
		return 2
	}
	if strings.HasPrefix(args[0], trialWord) {
		return trialPart(args[0], stderr)
	}
	// Caught and dropped, not ignored: an ignored signal would stay ignored in the job.
	dropped := make(chan os.Signal, 1)
	signal.Notify(dropped, unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGPIPE, unix.SIGUSR1, unix.SIGUSR2)
	defer signal.Stop(dropped)
	var p resources
	defer p.closing.Wait()
	line := inherited(lineVar)
	if line == nil {
		code, _ := supervise(task{handover: handover{Dir: args[0]}}, &p, stderr)
		return code
	}
	standingBy := strings.Clone(args[0]) // showDir writes over the argument itself
	for {
		t, err := await(line)
		if errors.Is(err, io.EOF) {
			return 0
		}
		if err == nil {
			err = errors.Join(ownLog(t.Dir), showDir(t.Dir, standingBy))
		}
		if err != nil {
			fmt.Fprintln(stderr, "supervise:", err)
		}
		if t.Dir == "" {
			return 1
		}
		if code, again := supervise(t, &p, stderr); !again || offerAgain(line, standingBy) != nil {
			return code
		}
	}
}

// resources are what a supervisor keeps from one attempt to the next.
type resources struct {
	closing  sync.WaitGroup // of files that are slow to close
	oomKills recentCount
}

// supervise stands over one attempt. It gives the code to exit with, and says whether the process could take another attempt instead.
func supervise(t task, p *resources, stderr io.Writer) (code int, again bool) {
	ctx, stop := signal.NotifyContext(context.Background(), unix.SIGTERM)
	defer stop()
	stuck, err := run(ctx, t, p, slog.New(slog.NewTextHandler(stderr, nil)))
	if err != nil {
		fmt.Fprintln(stderr, "supervise:", err)
		return 1, false
	}
	return 0, ctx.Err() == nil && !stuck
}

// run stands over an attempt from its start to its end and returns once exit.json is written. The end of ctx means: stop the job with
// its own grace. Only one may run in a process at a time, because it takes over the process: subreaper, umask, every child.
// stuck says that the process could not leave the job's control group.
func run(ctx context.Context, t task, p *resources, log *slog.Logger) (stuck bool, err error) {
	s, err := open(t, log)
	if err != nil {
		confirm(t.ready, "refused", err)
		return false, err
	}
	defer s.close()
	s.kept = p
	err = s.stand(ctx, t.ready)
	return s.group != nil && s.group.shared, err
}

// inherited takes a descriptor over from the daemon and keeps it from the job.
func inherited(name string) *os.File {
	fd, err := strconv.Atoi(os.Getenv(name))
	if err != nil || fd < 3 {
		return nil
	}
	if _, err := unix.FcntlInt(uintptr(fd), unix.F_SETFD, unix.FD_CLOEXEC); err != nil {
		return nil
	}
	return os.NewFile(uintptr(fd), name)
}

// confirm tells the daemon how the start went, if it still listens.
func confirm(ready *os.File, word string, err error) {
	if ready == nil {
		return
	}
	if err != nil {
		word += " " + clip(err.Error())
	}
	_, _ = io.WriteString(ready, word+"\n") // the daemon may be gone, which is no concern of the job
}

// standing is everything a supervisor holds on to.
type standing struct {
	dir   *os.File // locked
	path  string
	rec   Record
	group *cgroup
	exit  *os.File
	life  *os.File
	log   *slog.Logger
	// leaseStart is when the lease was renewed before the start; 0 if it was not.
	leaseStart time.Duration
	// oomBefore is the machine's count of processes killed for memory when the job began; -1 if it is not known.
	oomBefore int
	// used is what the job's processes have used, once all have ended.
	used usage
	kept *resources
}

// closeLater closes an inotify instance without holding up the end of the attempt: the kernel takes 5 to 20 ms for that.
func (s *standing) closeLater(f *os.File) {
	s.kept.closing.Go(func() { _ = f.Close() }) // it was only read
}

// open checks that this attempt may be started, now and by us, and opens what is needed at the end first.
func open(t task, log *slog.Logger) (*standing, error) {
	dir, err := takeLock(t)
	if err != nil {
		return nil, err
	}
	s := &standing{dir: dir, path: t.Dir, log: log, leaseStart: t.LeaseStart}
	if err := s.load(); err != nil {
		return nil, errors.Join(err, dir.Close())
	}
	return s, nil
}

func takeLock(t task) (*os.File, error) {
	dir := t.locked
	if dir == nil {
		return Lock(t.Dir)
	}
	given, err := dir.Stat()
	if err != nil {
		return nil, errors.Join(fmt.Errorf("take over lock: %w", err), dir.Close())
	}
	named, err := os.Stat(t.Dir)
	if err != nil || !os.SameFile(given, named) {
		return nil, errors.Join(errors.New("take over lock: it is of another directory"), err, dir.Close())
	}
	return dir, nil
}

func (s *standing) load() error {
	var err error
	if s.rec, err = ReadRecord(s.path); err != nil {
		return err
	}
	if nonce, ok := os.LookupEnv(nonceVar); ok && nonce != s.rec.Nonce {
		return errors.New("check attempt: the nonce is of another attempt")
	}
	if Buried(s.path) {
		return errors.New("check attempt: it is settled (tombstone)")
	}
	if _, err := ReadExit(s.path); !errors.Is(err, ErrBlank) {
		return errors.Join(errors.New("check attempt: it has an exit record already"), err)
	}
	if _, err := ReadLife(s.path); !errors.Is(err, ErrBlank) {
		return errors.Join(errors.New("check attempt: it was launched before"), err)
	}
	if s.exit, err = os.OpenFile(filepath.Join(s.path, ExitFile), os.O_WRONLY, 0); err != nil {
		return fmt.Errorf("open exit record: %w", err)
	}
	if s.life, err = os.OpenFile(filepath.Join(s.path, LifeFile), os.O_WRONLY, 0); err != nil {
		return errors.Join(fmt.Errorf("open process record: %w", err), s.exit.Close())
	}
	return nil
}

func (s *standing) close() {
	s.group.remove()
	for _, f := range []*os.File{s.exit, s.life, s.dir} { // the lock last: until then we are alive
		f.Close()
	}
}

// stand is the whole life: prepare, start, confirm, wait, write down.
func (s *standing) stand(ctx context.Context, ready *os.File) error {
	begun := time.Now()
	s.oomBefore = s.kept.oomKills.get(begun, hostOOMKills)
	lease := s.lease()
	if lease.Over(Boottime()) {
		return s.startFailed(ctx, ready, nil, begun, errLeaseOver)
	}
	bell, err := newAlarm()
	if err != nil {
		return s.startFailed(ctx, ready, nil, begun, err)
	}
	defer bell.close()
	out, ctl, err := s.prepare()
	if err != nil {
		return s.startFailed(ctx, ready, nil, begun, err)
	}
	defer out.Close()
	defer s.noteRenames()()
	freeShared := sync.OnceFunc(s.noteShared())
	defer freeShared()
	births, deaths := make(chan birth, 1), make(chan death, 2)
	var work sync.WaitGroup
	defer work.Wait()
	serving, stopServing := context.WithCancel(context.WithoutCancel(ctx))
	defer stopServing()
	room := newOutputRoom(out, filepath.Join(s.path, LogFile), s.log)
	work.Go(func() { room.run(serving) })
	work.Go(func() { bell.run(serving) })
	stdio, term := out, (*terminal)(nil)
	if s.rec.Terminal != nil {
		if term, err = openTerminal(out, s.path, s.rec.Account, s.log); err != nil {
			return s.startFailed(ctx, ready, out, begun, err)
		}
		defer term.farewell()
		stdio = term.slave
		term.start()
		work.Go(func() { s.serveTerminal(serving, term) })
	}
	work.Go(func() { reap(s.rec, s.group, stdio, s.log, &s.used, births, deaths) })
	work.Go(func() {
		if err := ctl.run(serving); err != nil {
			s.log.Error("control socket", "error", err)
		}
	})
	b := <-births
	if b.err != nil {
		return s.startFailed(ctx, ready, out, begun, b.err)
	}
	s.record(b.main)
	confirm(ready, "started", nil)
	defer noCore(s.log)()
	j := newJob(s.rec, b.main, s.group, bell, s.log)
	j.lease, j.out = lease, out
	if term != nil {
		j.term, j.out, j.idle.limit = term, term, s.rec.Terminal.IdleLimit
	}
	j.loop(ctx, ctl.questions(), deaths)
	term.end()
	freeShared()
	e := j.exit()
	e.StartedAt = begun
	err = s.finish(ctx, e, out)
	if err == nil && ctx.Err() != nil && !j.heard && e.Reason == ReasonExited {
		// The machine goes down in this moment, and the job may have ended because of that: it saved, and left with 0.
		e.Reason, e.Message = ReasonStopped, message.New("job.supervisor_ended").Encode()
		err = s.finish(ctx, e, out)
	}
	if err == nil && e.Reason == ReasonRevoked {
		// Last, so that whoever looks meanwhile still finds somebody standing over it.
		err = Bury(s.path)
	}
	return err
}

var errLeaseOver = errors.New("no word from the cluster for its whole lease before it could start")

// lease is the lease as the record has it, or as it was renewed between the record and the start.
func (s *standing) lease() Lease {
	return NewLease(s.rec.Limits.Lease, max(s.rec.LeaseStart, s.leaseStart), s.rec.ContactLoss)
}

func (s *server) questions() <-chan ask {
	if s == nil {
		return nil
	}
	return s.asks
}

// prepare makes everything the job needs. Only the output file and the process record are essential.
func (s *standing) prepare() (*os.File, *server, error) {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return nil, nil, fmt.Errorf("become subreaper: %w", err)
	}
	var err error
	if s.group, err = newCgroup(s.rec.Token, Mark(s.rec.Nonce)); err != nil {
		s.log.Info("no cgroup of its own for the job, its processes will be found by walking", "error", err)
	}
	if err := s.writeLife(Proc{}); err != nil {
		return nil, nil, err
	}
	unix.Umask(0o077) // for the socket and the log, which are nobody else's business
	ctl, err := listen(s.dir, s.rec.Nonce, s.log)
	if err != nil { // a disk without free inodes: SIGTERM still works
		s.log.Warn("no control socket, only SIGTERM will stop this job", "error", err)
	}
	out, err := os.OpenFile(filepath.Join(s.path, LogFile), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	unix.Umask(0o022)
	if err != nil {
		return nil, nil, fmt.Errorf("open output file: %w", err)
	}
	if a := s.rec.Account; a != nil { // programs open /dev/stderr, which needs the right to the file
		if err := out.Chown(int(a.UID), int(a.GID)); err != nil {
			return nil, nil, errors.Join(fmt.Errorf("give the output file to its owner: %w", err), out.Close())
		}
	}
	return out, ctl, nil
}

// record puts the job's process into pid.json. The job runs already and must not suffer if that fails.
func (s *standing) record(main Proc) {
	if err := s.writeLife(main); err != nil {
		s.log.Error("write process record", "error", err)
	}
}

// writeLife fills pid.json in place, without a sync: it matters only as long as this kernel runs.
func (s *standing) writeLife(main Proc) error {
	own, err := ownStat()
	if err != nil {
		return fmt.Errorf("read own process: %w", err)
	}
	data, err := EncodeLife(Life{
		Token: s.rec.Token, Nonce: s.rec.Nonce, Experiment: s.rec.Experiment, Attempt: s.rec.Attempt,
		BootID: s.rec.BootID, Supervisor: own.Proc, Job: main, Cgroup: s.group.name(),
	})
	if err != nil {
		return err
	}
	if err := writeBlock(s.life, data); err != nil {
		return fmt.Errorf("write process record: %w", err)
	}
	return nil
}

// noCore keeps the supervisor from dumping its memory. After the start, so that the job keeps its own limit.
// The function that it gives undoes it for the next job.
func noCore(log *slog.Logger) func() {
	var was unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_CORE, &was); err != nil {
		return func() {}
	}
	set := func(to uint64) {
		if err := unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{Cur: to, Max: was.Max}); err != nil {
			log.Info("set the limit of core dumps", "error", err)
		}
	}
	set(0)
	return func() { set(was.Cur) }
}

// startFailed writes down that the job never ran, where programs look and where people look.
func (s *standing) startFailed(ctx context.Context, ready, out *os.File, begun time.Time, why error) error {
	code := codeNotExecutable
	if se, ok := errors.AsType[*startError](why); ok {
		code = se.code
	}
	if out != nil {
		fmt.Fprintf(out, "cvlab: could not start: %v\n", why)
	}
	e := Exit{Token: s.rec.Token, Reason: ReasonStartFailed, Code: code, Message: why.Error(), StartedAt: begun}
	if errors.Is(why, errLeaseOver) {
		e.Reason, e.Code = ReasonLeaseExpired, -1
	}
	err := s.finish(ctx, e, out)
	confirm(ready, "failed", why)
	return err
}

// finish writes the exit record, and keeps trying on a sick disk: nobody else knows what it says.
func (s *standing) finish(ctx context.Context, e Exit, out *os.File) error {
	e.EndedAt = time.Now()
	e.UserTime, e.SystemTime, e.MaxRSS = s.used.user, s.used.system, s.used.memory
	e.OOMKills, e.HostOOMKills = s.oomKills(e, hostOOMKills)
	if out != nil {
		if info, err := out.Stat(); err == nil {
			e.LogSize = info.Size()
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
	defer cancel()
	for {
		err := writeExit(s.exit, e)
		if err == nil {
			return nil
		}
		s.log.Error("write exit record, will try again", "error", err, "reason", e.Reason, "code", e.Code)
		if backoff.Sleep(ctx, time.Second) != nil {
			return err
		}
	}
}
