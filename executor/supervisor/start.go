package supervisor

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// ErrNoConfirmation is returned when a supervisor ended before it said how the start went.
var ErrNoConfirmation = errors.New("supervisor exited without reporting its status")

// Launch describes the supervisor of one attempt.
type Launch struct {
	Argv  []string // program and first arguments; Dir is appended
	Dir   string
	Nonce string
	// Locked is Dir as returned by Lock. The supervisor inherits the lock; the caller closes the file.
	Locked *os.File
	// LeaseStart is when the lease counts from, if it was renewed after the record was written.
	LeaseStart time.Duration
}

// Child is a supervisor that this process has started.
type Child struct {
	process *os.Process
	ready   *os.File // pipe on which the supervisor reports how the start went
}

// Start starts a supervisor and does not wait for it. The caller must call Confirm and Reap.
func Start(l Launch) (*Child, error) {
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return nil, fmt.Errorf("start supervisor: %w", err)
	}
	defer null.Close()
	ready, report, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("start supervisor: %w", err)
	}
	defer report.Close()
	lease := strconv.FormatInt(int64(l.LeaseStart), 10)
	env := environ(nonceVar+"="+l.Nonce, readyVar+"=3", lockVar+"=4", leaseVar+"="+lease)
	p, err := os.StartProcess(l.Argv[0], append(slices.Clip(l.Argv), l.Dir), &os.ProcAttr{
		Dir: "/", Env: env, Files: []*os.File{null, null, null, report, l.Locked},
		Sys: &syscall.SysProcAttr{Setsid: true},
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start supervisor: %w", err), ready.Close())
	}
	return &Child{process: p, ready: ready}, nil
}

// environ returns the environment of a supervisor, with the given variables.
func environ(vars ...string) []string {
	env := append([]string{"GOMAXPROCS=2", "GOTRACEBACK=all"}, vars...)
	for _, name := range []string{"GOCOVERDIR", "GORACE", idleVar} { // for tests
		if value, ok := os.LookupEnv(name); ok {
			env = append(env, name+"="+value)
		}
	}
	return env
}

// Handle returns a new pidfd like the one from Attach, or nil if the kernel has none.
func (c *Child) Handle() *os.File { return handleOf(c.process.Pid) }

// Reap waits for the supervisor to exit and releases its process.
func (c *Child) Reap() error {
	if _, err := c.process.Wait(); err != nil {
		return fmt.Errorf("reap supervisor: %w", err)
	}
	return nil
}

// Confirm waits until the supervisor reports how the start went. If the job could not be started,
// failed is the reason, which is also in exit.json. An error means that the supervisor reported
// nothing, or refused the attempt.
func (c *Child) Confirm(ctx context.Context) (failed string, err error) {
	defer c.ready.Close()
	stop := context.AfterFunc(ctx, func() { _ = c.ready.SetReadDeadline(time.Unix(1, 0)) })
	defer stop()
	line, err := bufio.NewReaderSize(c.ready, maxRequest).ReadSlice('\n')
	if err != nil {
		return "", fmt.Errorf("wait for supervisor: %w", cmp.Or(ctx.Err(), ErrNoConfirmation))
	}
	word, rest, _ := strings.Cut(strings.TrimSpace(string(line)), " ")
	switch word {
	case "started":
		return "", nil
	case "failed":
		return rest, nil
	}
	return "", fmt.Errorf("start job: %w: %s", ErrRefused, rest)
}
