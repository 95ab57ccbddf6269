package supervisor

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/cgroup"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm/message"
)

// A trial checks whether a supervisor can do its work on this machine. Kernels, containers and
// security modules deny different operations, and a job that can be neither stopped nor frozen
// would eventually run in two places. The trial does not query or guess capabilities: it starts,
// signals, freezes, thaws and kills a process and its child in another session, with the same code
// that handles jobs.
const (
	trialWord  = "--trial"
	trialJob   = "--trial-job"
	trialChild = "--trial-child"

	trialVar   = "CVLAB_TRIAL"
	trialLimit = 20 * time.Second // for the whole trial, on a busy machine
	trialPause = 2 * time.Millisecond
)

// Try runs a trial and returns the mechanisms that worked, or an error that names what a supervisor
// cannot do on this machine. argv is the binary with its first arguments, as in Launch.
func Try(ctx context.Context, argv []string) (means string, err error) {
	ctx, cancel := context.WithTimeout(ctx, trialLimit)
	defer cancel()
	c := exec.CommandContext(ctx, argv[0], append(argv[1:len(argv):len(argv)], trialWord)...)
	if os.Getenv(trialVar) != "" { // argv is not cvlab but calls Try, e.g. a test
		return "", message.Err("trial.start", "error", "nested self-test")
	}
	c.Env = environ(trialVar + "=1")
	c.Dir = "/"
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	out, err := c.Output()
	if failed, is := errors.AsType[*exec.ExitError](err); is && ctx.Err() == nil {
		lines := strings.Split(strings.TrimSpace(string(failed.Stderr)), "\n")
		return "", &message.Error{Message: message.Decode(cmp.Or(lines[len(lines)-1], failed.Error()))}
	}
	if err != nil {
		return "", message.Err("trial.start", "error", cmp.Or(ctx.Err(), err))
	}
	return strings.TrimSpace(string(out)), nil
}

// trialPart runs one of the processes of a trial and returns its exit code.
func trialPart(part string, stderr io.Writer) int {
	switch part {
	case trialJob:
		playJob(unix.SIGUSR1, 'a', func() error {
			c := exec.Command(proc.Executable, trialArguments(trialChild)...)
			c.Stdout = os.Stdout
			c.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
			return c.Start()
		})
	case trialChild:
		playJob(unix.SIGUSR2, 'b', func() error { return nil })
	default:
		means, err := try(slog.New(slog.NewTextHandler(io.Discard, nil)))
		if err != nil {
			fmt.Fprintln(stderr, message.Of(err).Encode())
			return 1
		}
		fmt.Println(means)
	}
	return 0
}

func trialArguments(part string) []string {
	return append(slices.Clone(os.Args[1:len(os.Args)-1]), part)
}

// playJob writes its letter repeatedly, and S when it receives the signal. It exits on its own in
// case it is never killed.
func playJob(sig os.Signal, letter byte, begin func() error) {
	got := make(chan os.Signal, 1)
	signal.Notify(got, sig)
	if err := begin(); err != nil {
		return
	}
	tick := time.NewTicker(trialPause)
	defer tick.Stop()
	for end := time.Now().Add(trialLimit); time.Now().Before(end); {
		say := letter
		select {
		case <-got:
			say = 'S'
		case <-tick.C:
		}
		if _, err := os.Stdout.Write([]byte{say}); err != nil {
			return
		}
	}
}

// trialRun is the supervisor's side of a trial.
type trialRun struct {
	*job
	out    *os.File
	deaths chan death
}

func try(log *slog.Logger) (string, error) {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return "", message.Err("trial.orphans", "error", err)
	}
	fd, err := unix.MemfdCreate("trial", unix.MFD_CLOEXEC)
	if err != nil {
		return "", fmt.Errorf("create an in-memory file: %w", err)
	}
	out := os.NewFile(uintptr(fd), "trial")
	defer out.Close()
	if _, err := unix.FcntlInt(out.Fd(), unix.F_SETFL, unix.O_APPEND); err != nil {
		return "", fmt.Errorf("create an in-memory file: %w", err)
	}
	nonce := rand.Text()
	group, err := cgroup.Create(context.Background(), GroupName("trial", nonce), cgroup.Plan{})
	if err != nil {
		log.Info("no control group", "error", err)
	}
	defer func() { _ = group.Remove() }() // fails only if the processes could not be killed
	rec := Record{Nonce: nonce, Dir: "/", Argv: append([]string{proc.Executable}, trialArguments(trialJob)...), Env: []string{"GOMAXPROCS=1"}}
	births, deaths := make(chan birth, 1), make(chan death, 2)
	var work sync.WaitGroup
	work.Go(func() { reap(rec, group, out, log, births, deaths) })
	b := <-births
	if b.err != nil {
		work.Wait()
		return "", message.Err("trial.start", "error", b.err)
	}
	r := &trialRun{job: newJob(rec, b.main, group, nil, log), out: out, deaths: deaths}
	err = r.perform()
	if left := r.end(); left != nil { // clean up even after a failure
		return "", left // do not wait for an unkillable process
	}
	work.Wait()
	means := "all at once, as a control group"
	if !group.CanKill() {
		means = "one by one"
	}
	return means, err
}

// perform applies the operations used on jobs to the trial's processes.
func (r *trialRun) perform() error {
	if !r.until(func() bool { return r.writes("ab") && len(proc.Descendants(os.Getpid())) == 2 }) {
		return message.Err("trial.find")
	}
	if !r.tell(r.main, unix.SIGUSR1) || !r.until(func() bool { return r.said("S") }) {
		return message.Err("trial.signal")
	}
	ice := newFreezer(r.group, os.Getpid(), Boottime())
	still := func() bool { return ice.round(Boottime()) }
	if !r.until(still) || r.moves() {
		return message.Err("trial.freeze")
	}
	if err := ice.thaw(); err != nil || !r.until(func() bool { return r.writes("ab") }) {
		return message.Err("trial.thaw").Because(err)
	}
	return nil
}

// end kills the trial's processes and waits until all have exited.
func (r *trialRun) end() error {
	limit := time.After(freezeLimit + freezeLimit)
	for {
		r.kill()
		select {
		case d := <-r.deaths:
			if d.all {
				return nil
			}
		case <-r.timer.C:
		case <-limit:
			return message.Err("trial.kill")
		}
	}
}

func (r *trialRun) until(ok func() bool) bool {
	for end := time.Now().Add(trialLimit / 4); time.Now().Before(end); time.Sleep(trialPause) {
		if ok() {
			return true
		}
	}
	return false
}

func (r *trialRun) text() []byte {
	info, err := r.out.Stat()
	if err != nil {
		return nil
	}
	text := make([]byte, info.Size())
	n, _ := r.out.ReadAt(text, 0)
	return text[:n]
}

func (r *trialRun) said(what string) bool { return bytes.ContainsAny(r.text(), what) }

// writes reports whether each of the letters is written after the call starts.
func (r *trialRun) writes(letters string) bool {
	before := len(r.text())
	return r.until(func() bool {
		return !strings.ContainsFunc(letters, func(c rune) bool { return !bytes.ContainsRune(r.text()[before:], c) })
	})
}

// moves reports whether anything is written within a few write intervals.
func (r *trialRun) moves() bool {
	before := len(r.text())
	time.Sleep(10 * trialPause)
	return len(r.text()) != before
}
