package repair

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/cluster/recovery"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/lib/workdir"
	"github.com/deveronica/cvlab/node/datadir"
)

// ResetOptions say how a stopped node gives up its identity.
type ResetOptions struct {
	DataDir string
	// Stop ends what runs here; without it, anything that runs is an ErrStillRuns.
	Stop bool
	// Former has the new self tell the cluster that the old one runs nothing any more, once it is a member. Not for a copy,
	// whose original lives.
	Former bool
	Logger *slog.Logger
}

// ErrStillRuns refuses to give up an identity while experiments run under it.
var ErrStillRuns = errors.New("runs are still active under the machine's current identity")

// ResetIdentity discards the identity and log of a stopped node, so that it can join as a new one,
// and returns the directory to which they were moved. The files of its runs stay in place. A
// directory without a cluster is left as it is.
func ResetIdentity(ctx context.Context, o ResetOptions) (kept string, err error) {
	founded, err := recovery.Founded(o.DataDir)
	if err != nil || !founded {
		return "", err
	}
	lockFile, err := datadir.Lock(o.DataDir)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, lockFile.Close()) }()
	if err := endAll(ctx, o.DataDir, o.Stop, o.Logger); err != nil {
		return "", err
	}
	if id := formerID(o.DataDir); o.Former && id != "" {
		if err := datadir.WriteFormer(o.DataDir, id); err != nil {
			return "", err
		}
	}
	if f, err := recovery.OpenFile(o.DataDir); err == nil && f.Get().ID != "" { // older versions leave no mark
		if err := datadir.MarkRuns(o.DataDir, f.Get().ID); err != nil {
			return "", err
		}
	}
	// cluster.json goes last: until then this can be done again.
	return raftlog.Quarantine(o.DataDir, time.Now(), "raft", datadir.MachineFile, datadir.KeyFile, "cluster.json")
}

// formerID gives the ID of the node that a directory was, from its key or what its cluster.json says.
func formerID(dataDir string) string {
	if owner := cluster.Owner(dataDir); owner != "" {
		return owner
	}
	if id, err := mesh.LoadIdentity(filepath.Join(dataDir, datadir.KeyFile)); err == nil {
		return id.ID()
	}
	return ""
}

// endTime is how long a supervisor may take to end its job and itself.
const endTime = 45 * time.Second

// endAll ends and settles every attempt of a data directory.
func endAll(ctx context.Context, dataDir string, stop bool, logger *slog.Logger) error {
	if _, err := os.Stat(filepath.Join(dataDir, "attempts")); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	r, err := executor.Open(executor.Options{AttemptsDir: filepath.Join(dataDir, "attempts"), Logger: logger})
	if err != nil {
		return err
	}
	found, err := r.Recover(ctx)
	if err != nil {
		return err
	}
	running := r.Running()
	for _, f := range found {
		if f.Alive {
			return fmt.Errorf("%w: one has damaged records in %s; stop its process manually first", ErrStillRuns, filepath.Join(dataDir, "attempts", f.Token))
		}
	}
	if len(running) > 0 && !stop {
		return fmt.Errorf("%w (%d); repeat with --yes to stop them, and the cluster will run them again", ErrStillRuns, len(running))
	}
	ctx, cancel := context.WithTimeout(ctx, endTime)
	defer cancel()
	if err := EndRunning(ctx, r, "this node's identity was reset"); err != nil {
		return fmt.Errorf("stop running attempts: %w", err)
	}
	for _, token := range running {
		if r.Occupied(token) {
			return fmt.Errorf("%w: attempt %s did not stop", ErrStillRuns, token)
		}
	}
	for _, f := range found {
		if err := settle(context.WithoutCancel(ctx), r, dataDir, f); err != nil {
			return err
		}
	}
	return nil
}

// settle keeps the next node from adopting or reporting an attempt, whose records stay readable.
func settle(ctx context.Context, r *executor.Runner, dataDir string, f executor.Found) error {
	if f.State == executor.Quarantined {
		return nil
	}
	dir := filepath.Join(dataDir, "runs", strconv.FormatUint(f.Experiment, 10), strconv.Itoa(f.Attempt))
	if err := workdir.Release(dir); err != nil {
		return err
	}
	if f.State == executor.Prepared {
		return r.Discard(ctx, f.Token)
	}
	return r.Forget(ctx, f.Token)
}

// EndRunning ends every attempt that runs, and waits for that.
func EndRunning(ctx context.Context, r *executor.Runner, why string) error {
	watching, stop := context.WithCancel(ctx)
	defer stop()
	var watch, each errgroup.Group
	watch.Go(func() error { return r.Run(watching) })
	for _, token := range r.Running() {
		each.Go(func() error {
			if err := r.Revoke(ctx, token, why); err != nil {
				return err
			}
			_, err := r.Wait(ctx, token)
			return err
		})
	}
	err := each.Wait()
	stop()
	return errors.Join(err, watch.Wait())
}
