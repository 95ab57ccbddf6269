package stall

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/stack"
	"github.com/deveronica/cvlab/ui/api"
)

// Runner is the part of executor.Runner that this package uses.
type Runner interface {
	LogPath(token string) string
	Standing(ctx context.Context, token string) (executor.Standing, error)
	Session(ctx context.Context, token string) (net.Conn, error)
	Stop(ctx context.Context, token, why string) error
}

// captureTimeout leaves time for a response within the timeout of API requests.
const captureTimeout = 7 * time.Second

// machine inspects the attempts that run on this machine.
type machine struct {
	runner  Runner
	runsDir string
	maxAge  time.Duration // of table

	captures singleflight.Group // by token; concurrent dumps would mix in one file

	mu    sync.Mutex
	table stack.Table // shared by the samples of all attempts
	read  time.Time
}

// dir returns the directory of an attempt's records.
func (m *machine) dir(token fsm.Token) string { return filepath.Dir(m.runner.LogPath(token.String())) }

func (m *machine) recentTable() stack.Table {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.read) > m.maxAge {
		m.table = stack.ReadTable()
		m.read = time.Now()
	}
	return m.table
}

// job returns the record and the processes of a running attempt.
func (m *machine) job(token fsm.Token, table stack.Table) (supervisor.Record, []stack.Process, error) {
	rec, err1 := supervisor.ReadRecord(m.dir(token))
	life, err2 := supervisor.ReadLife(m.dir(token))
	if err := errors.Join(err1, err2); err != nil {
		return rec, nil, err
	}
	return rec, table.Job(rec, life), nil
}

// sample returns the activity of a running attempt. If it has printed since old, that already
// proves progress, and the costlier fields keep their old values.
func (m *machine) sample(ctx context.Context, token fsm.Token, old activity) (activity, error) {
	standing, err := m.runner.Standing(ctx, token.String())
	if err != nil {
		return old, err
	}
	rec, processes, err := m.job(token, m.recentTable())
	if err != nil {
		return old, err
	}
	now := old
	now.Frozen = standing.Frozen
	now.Blocked = slices.ContainsFunc(processes, func(p stack.Process) bool {
		state, _ := p.State()
		return state == api.ProcessWaitsForFile
	})
	if info, err := os.Lstat(m.runner.LogPath(token.String())); err == nil {
		now.Output = stampOf(info)
		if now.Output != old.Output {
			now.Redraw = readRedraw(m.runner.LogPath(token.String()), info.Size())
		}
	} else if !errors.Is(err, fs.ErrNotExist) {
		return old, err
	}
	if now.printedSince(old) && old.Output != (stamp{}) {
		return now, nil
	}
	now.Writes = readWrites(processes)
	// The run may have replaced its directory with a link, so it is opened from the one above.
	if root, err := os.OpenRoot(filepath.Join(m.runsDir, strconv.FormatUint(rec.Experiment, 10))); err == nil {
		now.Files = hashFiles(root, strconv.Itoa(rec.Attempt))
		_ = root.Close()
	}
	return now, nil
}

// capture is the stacks of an attempt on one machine.
type capture struct {
	Groups  []api.StackGroup `json:"groups"` // one for each process
	Omitted int              `json:"omitted,omitempty"`
}

// capture reads the stacks of a running attempt. The result is shared and must not be modified.
// cautious is as in stack.Target.
func (m *machine) capture(ctx context.Context, token fsm.Token, cautious bool) (capture, error) {
	result, err, _ := m.captures.Do(token.String(), func() (any, error) {
		ctx := context.WithoutCancel(ctx) // other callers may be waiting
		// The PIDs in the records of an ended attempt may have been reused.
		if alive, err := supervisor.Alive(m.dir(token)); err != nil || !alive {
			return capture{}, errors.Join(fmt.Errorf("attempt %s is not running", token), err)
		}
		rec, processes, err := m.job(token, stack.ReadTable())
		if err != nil {
			return capture{}, err
		}
		target := stack.Target{
			Processes: processes, Account: rec.Account, Timeout: captureTimeout, Cautious: cautious,
			Session: func(ctx context.Context) (net.Conn, error) { return m.runner.Session(ctx, token.String()) },
		}
		if path, err := exec.LookPath("py-spy"); err == nil {
			target.PySpy = path
		}
		groups, omitted := stack.Capture(ctx, target)
		return capture{Groups: groups, Omitted: omitted}, nil
	})
	return result.(capture), err
}
