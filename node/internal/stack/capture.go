package stack

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/sshclient"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

const (
	// MaxProcesses is the number of processes per machine whose stacks are read.
	MaxProcesses = 256
	// spiesAtOnce limits the py-spy processes, each of which parses the interpreter's symbols.
	spiesAtOnce = 4
)

// Target specifies the processes to inspect, and the means of doing so.
type Target struct {
	// Processes lists parents before their children.
	Processes []Process
	Account   *account.Account // nil for the node's own
	// PySpy is the path of the node's py-spy, or "".
	PySpy string
	// Session connects to a new SSH server inside the attempt. It may be nil.
	Session func(context.Context) (net.Conn, error)
	// Timeout limits the capture. py-spy may use two thirds of it.
	Timeout time.Duration
	// Cautious is set if the run may be healthy. A process that is blocked on a file then gets no
	// signal: on FUSE, its call would fail with EINTR, which native code may not handle.
	Cautious bool
}

// entry is the result for one process.
type entry struct {
	process Process
	shown   api.StackProcess
	python  bool
	threads []api.StackThread
	source  string
	problem message.Message
}

// Capture returns one group for each Python process, or for each process if none runs Python. It
// also returns the number of processes beyond MaxProcesses. The caller fills in their machine.
func Capture(ctx context.Context, t Target) (groups []api.StackGroup, omitted int) {
	ctx, cancel := context.WithTimeout(ctx, t.Timeout)
	defer cancel()
	entries := describe(t.Processes)
	omitted = max(0, len(entries)-MaxProcesses)
	entries = entries[:len(entries)-omitted]

	spying, stop := context.WithTimeout(ctx, t.Timeout*2/3)
	defer stop()
	if t.PySpy != "" {
		spyOn(spying, entries, nodeSpy(t.PySpy))
	}
	if t.Session != nil && slices.ContainsFunc(entries, (*entry).unread) {
		spyInSession(spying, entries, t.Session)
	}
	var wg sync.WaitGroup
	for _, e := range entries {
		if e.unread() {
			wg.Go(func() { e.askHandler(ctx, t) })
		}
	}
	wg.Wait()

	for _, e := range entries {
		g := api.StackGroup{Processes: []api.StackProcess{e.shown}, Threads: api.NonNil(e.threads), Source: e.source}
		g.Problem = g.Codes.Say("problem", e.problem)
		groups = append(groups, g)
	}
	return groups, omitted
}

func (e *entry) unread() bool { return e.python && e.source == "" }

// describe identifies the processes worth showing.
func describe(processes []Process) []*entry {
	var entries []*entry
	byPID := map[int]*entry{}
	workers := map[int]int{}
	for _, p := range processes {
		program := filepath.Base(strings.TrimSuffix(p.Dir().Link("exe"), " (deleted)"))
		args := p.args()
		e := &entry{process: p, python: strings.HasPrefix(program, "python") || len(p.hookDescriptors(dumpFile)) > 0}
		e.shown = api.StackProcess{PID: p.PID, Command: p.Name}
		e.shown.State, e.shown.File = p.State()
		if rank, err := strconv.Atoi(cmp.Or(p.Dir().Getenv("RANK"), p.Dir().Getenv("LOCAL_RANK"))); err == nil {
			e.shown.Rank = &rank
		}
		if e.python {
			e.shown.Command = command(program, args)
		} else {
			e.problem = message.New("stall.not_python")
		}
		if parent := byPID[p.Parent]; e.python && parent != nil && parent.python && isWorker(p, parent.process) {
			e.shown.Rank = parent.shown.Rank
			e.shown.Worker = new(workers[p.Parent])
			workers[p.Parent]++
		}
		entries = append(entries, e)
		byPID[p.PID] = e
	}
	if !slices.ContainsFunc(entries, (*entry).unread) {
		return entries
	}
	// Shells are noise, but a blocked "cp" may be what Python waits for.
	return slices.DeleteFunc(entries, func(e *entry) bool {
		return !e.python && e.shown.State != api.ProcessWaitsForFile && e.shown.State != api.ProcessBlocked
	})
}

// isWorker reports whether multiprocessing has started p. A forked process has its parent's command
// line and initial environment; the ranks that Lightning starts have only the command line.
func isWorker(p, parent Process) bool {
	return slices.Contains(p.args(), "--multiprocessing-fork") ||
		(p.Dir().Read("cmdline") == parent.Dir().Read("cmdline") && p.Dir().Read("environ") == parent.Dir().Read("environ"))
}

// spyOn reads the stacks that are still missing. A failure leaves them to the next method.
func spyOn(ctx context.Context, entries []*entry, s spy) {
	var g errgroup.Group
	g.SetLimit(spiesAtOnce)
	for _, e := range entries {
		if !e.unread() || ctx.Err() != nil {
			continue
		}
		g.Go(func() error {
			if threads, err := s.threads(ctx, e.process); err == nil {
				e.threads = threads
				e.source = "py-spy"
			}
			return nil
		})
	}
	_ = g.Wait() // the functions return no error
}

func spyInSession(ctx context.Context, entries []*entry, dial func(context.Context) (net.Conn, error)) {
	conn, err := dial(ctx)
	if err != nil {
		return
	}
	client, err := sshclient.New(ctx, conn)
	if err != nil {
		return
	}
	// Closing the connection kills the commands.
	defer func() { _ = client.Close() }()
	defer context.AfterFunc(ctx, func() { _ = client.Close() })()
	spyOn(ctx, entries, runSpy(client))
}

// askHandler reads the stack with faulthandler, or explains why that is impossible.
func (e *entry) askHandler(ctx context.Context, t Target) {
	if now, ok := readProcess(e.process.PID); ok && t.Cautious { // py-spy may have taken seconds
		e.shown.State, e.shown.File = now.State()
	}
	blocked := e.shown.State == api.ProcessWaitsForFile || e.shown.State == api.ProcessBlocked
	if e.shown.State == api.ProcessStopped || (t.Cautious && blocked) {
		e.problem = message.New("stall.no_response")
		return
	}
	threads, err := e.process.faulthandler(ctx, t.Account)
	switch {
	case err == nil:
		e.threads = threads
		e.source = "faulthandler"
	case errors.Is(err, os.ErrProcessDone) || e.process.Dir().Read("cmdline") == "":
		e.problem = message.New("stall.exited")
	case errors.Is(err, errNoHandler):
		e.problem = message.New("stall.no_handler")
	case ctx.Err() != nil:
		e.problem = message.New("stall.no_response")
	default:
		e.problem = message.New("stall.unreadable", "error", err)
	}
}

// Merge joins the groups that have identical stacks, and orders them by rank, with each rank's main
// processes before its workers.
func Merge(groups []api.StackGroup) []api.StackGroup {
	groups = slices.Clone(groups)
	slices.SortStableFunc(groups, func(a, b api.StackGroup) int {
		p := a.Processes[0]
		q := b.Processes[0]
		return cmp.Or(compareOptional(p.Rank, q.Rank), compareOptional(p.Worker, q.Worker))
	})
	merged := []api.StackGroup{}
	for _, g := range groups {
		i := slices.IndexFunc(merged, func(m api.StackGroup) bool {
			return m.Problem == g.Problem && m.Source == g.Source && reflect.DeepEqual(m.Threads, g.Threads)
		})
		if i < 0 {
			merged = append(merged, g)
		} else {
			merged[i].Processes = slices.Concat(merged[i].Processes, g.Processes)
		}
	}
	return merged
}

// compareOptional orders nil first.
func compareOptional(a, b *int) int {
	return cmp.Compare(*cmp.Or(a, new(-1)), *cmp.Or(b, new(-1)))
}
