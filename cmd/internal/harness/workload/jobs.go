package workload

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/cmd/internal/harness/history"
	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

const (
	// StartTimeout limits the wait for a submitted job to run on a healthy cluster.
	StartTimeout = 30 * time.Second
	// EndTimeout limits the wait for a job's exit to be recorded.
	EndTimeout = 60 * time.Second
)

// Jobs runs experiments whose command is history.Witness, and reads the history that they write. A
// method without an error result fails the cluster's current trial instead.
type Jobs struct {
	l       *lab.Cluster
	clients *Clients
	self    string // the executable that provides the witness command
	reader  history.Reader

	mu      sync.Mutex
	tracked []uint64
}

// UntilStopped is the lifetime in seconds of a witness that StopAll ends. It exceeds the longest
// scenario, because an exit that follows a lease's warning would count as an interruption.
const UntilStopped = 4 * 60 * 60

// NewJobs returns jobs that are submitted through clients and run the executable self.
func NewJobs(clients *Clients, self string) *Jobs {
	file := filepath.Join(clients.l.Options.Dir, "history-"+clients.id)
	return &Jobs{l: clients.l, clients: clients, self: self, reader: history.Reader{File: file}}
}

// Command returns the command of a witness that runs for the given time and exits with code.
func (j *Jobs) Command(seconds float64, code int) []string {
	return []string{j.self, "witness", j.reader.File, strconv.FormatFloat(seconds, 'f', 2, 64), strconv.Itoa(code)}
}

// Tracked returns the experiments that were passed to Track.
func (j *Jobs) Tracked() []uint64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.tracked)
}

// Uptime returns the time since boot, which is the clock of the history.
func (j *Jobs) Uptime() time.Duration {
	at, err := history.BootTime()
	j.l.Must(err)
	return time.Duration(at)
}

// Submit submits a witness job that runs for the given seconds and exits with code. The device may
// be empty.
func (j *Jobs) Submit(ctx context.Context, device string, seconds float64, code int) uint64 {
	return j.SubmitVia(ctx, j.l.FailoverClient(j.l.Nodes[0]), device, seconds, code)
}

// SubmitVia is Submit through a client of the caller's. Each of its lines is longer by a number of
// bytes, if one is given.
func (j *Jobs) SubmitVia(ctx context.Context, c *client.Client, device string, seconds float64, code int, padding ...string) uint64 {
	argv := append(j.Command(seconds, code), padding...)
	return j.Track(j.clients.Submit(ctx, c, api.AddRequest{Command: argv, Device: device}))
}

// Track registers an experiment that runs a witness, so that the checks cover it.
func (j *Jobs) Track(id uint64) uint64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.tracked = append(j.tracked, id)
	return id
}

// Start is Submit, and waits until it runs.
func (j *Jobs) Start(ctx context.Context, device string, seconds float64, code int) uint64 {
	id := j.Submit(ctx, device, seconds, code)
	j.WaitRunning(ctx, id)
	return id
}

// StartOnEveryNode starts a witness on every node and waits until all are running. They run until
// the check.
func (j *Jobs) StartOnEveryNode(ctx context.Context) {
	for i, m := range j.l.Nodes {
		j.Start(ctx, m.Name, UntilStopped, i)
	}
}

// WaitRunning waits until the experiment's witness has written a record.
func (j *Jobs) WaitRunning(ctx context.Context, id uint64) {
	j.l.Until(ctx, StartTimeout, fmt.Sprintf("experiment %d to run", id), func() bool { return len(j.History().Attempts(id)) > 0 })
}

// History returns the records that all witnesses have written so far.
func (j *Jobs) History() history.History {
	h, err := j.reader.Read()
	j.l.Must(err)
	return h
}

// StartMovable starts n witnesses on m that may later resume on any node. It drains the other nodes
// while it starts them.
func (j *Jobs) StartMovable(ctx context.Context, m *lab.Node, n int) (ids []uint64) {
	c := j.l.FailoverClient(m)
	for _, o := range j.l.Except(m) {
		j.l.Mustf(c.Drain(ctx, o.Name), "place jobs on %s", m.Name)
	}
	for i := range n {
		ids = append(ids, j.Start(ctx, "cpu", UntilStopped, i))
	}
	for _, o := range j.l.Except(m) {
		j.l.Mustf(c.Resume(ctx, o.Name), "place jobs on %s", m.Name)
	}
	return ids
}

// StopAll tells all witnesses to exit, and waits until they are recorded as finished.
func (j *Jobs) StopAll(ctx context.Context) {
	j.l.Mustf(os.WriteFile(j.reader.File+".stop", nil, 0o600), "stop the jobs")
	j.WaitEnded(ctx, j.Tracked()...)
	j.l.Mustf(os.Remove(j.reader.File+".stop"), "stop the jobs")
}

// WaitEnded waits until some node reports each experiment as finished. The timeout applies per
// experiment, so a thousand of them may take a long time as long as they keep finishing.
func (j *Jobs) WaitEnded(ctx context.Context, ids ...uint64) {
	c := j.l.FailoverClient(j.l.Nodes[0])
	for _, id := range ids {
		j.l.Until(ctx, EndTimeout, fmt.Sprintf("experiment %d to be recorded as finished", id), func() bool {
			d, err := c.Get(ctx, id)
			return err == nil && d.Status.Ended()
		})
	}
}

// WaitProcessGone waits until a job's process no longer exists.
func (j *Jobs) WaitProcessGone(ctx context.Context, limit time.Duration, pid int) {
	j.l.Until(ctx, limit, fmt.Sprintf("job process %d to exit", pid), func() bool {
		return errors.Is(syscall.Kill(pid, 0), syscall.ESRCH)
	})
}

// WaitRequeuedOnce waits until a second attempt runs, and checks that the first finished with one
// of the given classes.
func (j *Jobs) WaitRequeuedOnce(ctx context.Context, id uint64, classes ...fsm.Class) {
	j.l.Until(ctx, EndTimeout, fmt.Sprintf("experiment %d to run again", id), func() bool {
		j.l.Sleep(ctx, 50*time.Millisecond)
		return j.History().Newest(id).Attempt >= 2
	})
	d, err := j.l.Detail(ctx, j.l.Nodes[0], id)
	j.l.Must(err)
	if len(d.Attempts) != 2 || !slices.Contains(classes, d.Attempts[0].Class) {
		j.l.Must(fmt.Errorf("experiment %d should have been requeued once, with a class in %v:%s", id, classes, lab.DescribeAttempts(d)))
	}
}
