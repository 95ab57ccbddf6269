package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/ui/api"
)

// GuardCommand is the cvlab subcommand that runs GuardUpgrade.
const GuardCommand = "guard-upgrade"

// guard supervises the upgrade of a machine. It installs the new binary, restarts the node, and
// restores the old binary if the node does not come up.
type guard struct {
	replacement
	dataDir  string
	before   string        // path of the binary that ran before the upgrade
	patience time.Duration // timeout for the node to become ready
	logger   *slog.Logger
	// displaced is set once the backup of the previous upgrade has been renamed to older.
	displaced bool
}

// GuardUpgrade performs the upgrade described in DATA/upgrade.json and records the outcome there.
// It runs in a separate process.
func GuardUpgrade(ctx context.Context, dataDir string, patience time.Duration, logger *slog.Logger) error {
	// The node started the guard from its own binary.
	return guardUpgrade(ctx, dataDir, proc.Executable, patience, logger)
}

func guardUpgrade(ctx context.Context, dataDir, before string, patience time.Duration, logger *slog.Logger) error {
	r, err := readReplacement(dataDir)
	if err != nil {
		return err
	}
	if r == nil || r.State != api.UpgradeBegun {
		return errors.New("no upgrade is in progress; only the node runs this command. To upgrade, run: cvlab upgrade FILE")
	}
	g := guard{replacement: *r, dataDir: dataDir, before: before, patience: patience, logger: logger}
	g.State, g.Reason = g.run(ctx)
	if ctx.Err() != nil {
		return ctx.Err() // shutting down; the recorded state covers this
	}
	logger.Info("upgrade finished", "state", g.State, "reason", g.Reason.String())
	return g.write(dataDir)
}

func (g *guard) run(ctx context.Context) (state string, why message.Message) {
	if err := g.putInPlace(); err != nil {
		if g.displaced {
			err = errors.Join(err, g.restoreOlder())
		}
		return api.UpgradePutBack, message.New("upgrade.failed", "why", err)
	}
	err := g.Service.restart(ctx)
	if err == nil {
		why = g.awaitNode(ctx, g.PID)
		if why.IsZero() {
			_ = os.Remove(g.older()) // otherwise the next upgrade replaces it
			return api.UpgradeDone, why
		}
	} else {
		why = message.New("upgrade.no_restart", "why", err)
	}
	g.logger.Error("the new binary did not start; rolling back", "reason", why.String())
	stuck, _ := datadir.ReadRunning(g.dataDir) // a missing file means no process
	if err := g.putBack(); err != nil {
		return api.UpgradeFailed, message.All([]message.Message{why, message.New("upgrade.failed", "why", err)})
	}
	if err != nil {
		return api.UpgradePutBack, why // the old binary is still running
	}
	if err := g.Service.restart(ctx); err != nil {
		return api.UpgradeFailed, message.All([]message.Message{why, message.New("upgrade.no_restart", "why", err)})
	}
	if again := g.awaitNode(ctx, stuck.PID); !again.IsZero() {
		return api.UpgradeFailed, message.All([]message.Message{why, again})
	}
	return api.UpgradePutBack, why
}

func (g *guard) old() string { return g.File + ".old" }

// older holds the backup of the previous upgrade until this one has succeeded.
func (g *guard) older() string { return g.File + ".older" }

// restoreOlder gives the backup of the previous upgrade its name back.
func (g *guard) restoreOlder() error {
	if err := os.Rename(g.older(), g.old()); err != nil {
		return fmt.Errorf("restore the earlier backup: %w", err)
	}
	return nil
}

// putInPlace swaps the binaries, unless that was already done manually or by another machine that
// shares the directory.
func (g *guard) putInPlace() error {
	if err := g.keepOld(); err != nil {
		return err
	}
	if sum, err := programSum(g.File); err == nil && sum == g.SHA256 {
		return nil
	}
	fresh := g.File + ".new"
	if err := copyProgram(filepath.Join(g.dataDir, "programs", g.SHA256), fresh, g.File); err != nil {
		return err
	}
	if sum, err := programSum(fresh); err != nil || sum != g.SHA256 {
		return message.Err("upgrade.changed").Because(errors.Join(err, os.Remove(fresh)))
	}
	return swap(fresh, g.File)
}

// keepOld saves the running binary under another name. It uses a hard link if possible, because
// other machines that share the directory over the network may still be running that file.
func (g *guard) keepOld() error {
	runs, err := programSum(g.before)
	if err != nil {
		return err
	}
	lies, err := programSum(g.File)
	same := err == nil && lies == runs
	if kept, err := programSum(g.old()); !same && err == nil && kept == runs {
		return nil
	}
	if err := os.Remove(g.older()); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("back up the old binary: %w", err)
	}
	if err := os.Rename(g.old(), g.older()); err == nil {
		g.displaced = true
	} else if !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("back up the old binary: %w", err)
	}
	if same && os.Link(g.File, g.old()) == nil {
		return nil
	}
	return copyProgram(g.before, g.old(), g.before)
}

func (g *guard) putBack() error {
	if g.displaced {
		if err := swap(g.old(), g.File); err != nil {
			return err
		}
		if err := g.restoreOlder(); err != nil {
			g.logger.Warn("the earlier backup keeps its temporary name", "file", g.older(), "error", err)
		}
		return nil
	}
	back := g.File + ".new"
	if err := copyProgram(g.old(), back, g.old()); err != nil {
		return err
	}
	return swap(back, g.File)
}

// copyProgram copies a binary, with the permissions of the file like, and syncs the copy.
func copyProgram(from, to, like string) error {
	info, err := os.Stat(like)
	if err != nil {
		return fmt.Errorf("copy binary: %w", err)
	}
	if err := os.Remove(to); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("copy binary: %w", err) // a leftover copy may be running
	}
	finish := func(out *os.File) error { return errors.Join(out.Chmod(info.Mode().Perm()), out.Sync()) }
	if err := fsutil.CopyFile(from, to, 0o700, finish); err != nil {
		return fmt.Errorf("copy binary: %w", err)
	}
	return nil
}

// swap replaces a file with another one in a way that survives a power loss.
func swap(from, to string) error {
	if err := atomicfile.Rename(from, to); err != nil {
		return fmt.Errorf("replace binary: %w", err)
	}
	return nil
}

// maxExits is how often a node may exit before the guard stops waiting for it.
const maxExits = 3

// awaitNode waits until a node process with a PID other than before is ready. It returns the reason
// if the node keeps exiting, or on timeout.
func (g *guard) awaitNode(ctx context.Context, before int) message.Message {
	limit, cancel := context.WithTimeout(ctx, g.patience)
	defer cancel()
	began := time.Now()
	fewest := math.MaxInt
	for !g.ready(limit, before) {
		if n, known := g.Service.restarts(limit); known {
			fewest = min(fewest, n)
			if n-fewest >= maxExits {
				why := ExitReason(ctx, cmp.Or(g.Service.Name, Unit), g.Service.User, began)
				return message.New("upgrade.exits", "why", message.Clip(cmp.Or(why, "?"), 300))
			}
		}
		if backoff.Sleep(limit, 200*time.Millisecond) != nil {
			return message.New("upgrade.not_up", "time", g.patience)
		}
	}
	return message.Message{}
}

// ready reports whether a node runs the installed binary, has a leader, and follows its log.
func (g *guard) ready(ctx context.Context, before int) bool {
	r, err := datadir.ReadRunning(g.dataDir)
	if err != nil || r.PID == before {
		return false
	}
	runs, err := os.Stat(proc.Of(r.PID).Path("exe"))
	lies, lerr := os.Stat(g.File)
	if err != nil || lerr != nil || !os.SameFile(runs, lies) {
		return false
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, r.HTTP+"/readyz", nil)
	if err != nil {
		return false
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 5 * time.Second}
	resp, err := client.Do(req)
	if err != nil {
		return false
	}
	resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}
