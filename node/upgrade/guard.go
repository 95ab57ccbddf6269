package upgrade

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/ui/api"
)

// GuardCommand is the command of the program that runs GuardUpgrade.
const GuardCommand = "guard-upgrade"

// guard stands over the upgrade of a machine: it puts the new program in place, has the node started again, and puts the old one back
// when the node does not come up.
type guard struct {
	replacement
	dataDir  string
	before   string        // file of the program that runs until then
	patience time.Duration // until a node must be ready
	logger   *slog.Logger
}

// GuardUpgrade does what DATA/upgrade.json says, and notes there what became of it. It runs in a process of its own.
func GuardUpgrade(ctx context.Context, dataDir string, patience time.Duration, logger *slog.Logger) error {
	return guardUpgrade(ctx, dataDir, "/proc/self/exe", patience, logger) // the node has started it as its own program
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
		return ctx.Err() // the machine goes down; what was noted stands for that
	}
	logger.Info("upgrade finished", "state", g.State, "reason", g.Reason.String())
	return g.write(dataDir)
}

func (g *guard) run(ctx context.Context) (state string, why message.Message) {
	if err := g.putInPlace(); err != nil {
		return api.UpgradePutBack, message.New("upgrade.failed", "why", err)
	}
	err := g.Service.restart(ctx)
	if err == nil {
		if why = g.awaitNode(ctx, g.PID); why.IsZero() {
			return api.UpgradeDone, why
		}
	} else {
		why = message.New("upgrade.no_restart", "why", err)
	}
	g.logger.Error("the new binary did not start; rolling back", "reason", why.String())
	stuck, _ := datadir.ReadRunning(g.dataDir) // without a file no process is meant
	if err := g.putBack(); err != nil {
		return api.UpgradeFailed, message.All([]message.Message{why, message.New("upgrade.failed", "why", err)})
	}
	if err != nil {
		return api.UpgradePutBack, why // the old program has never ended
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

// putInPlace swaps the programs, unless somebody has done so by hand, or another machine that shares the directory.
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

// keepOld keeps the program that runs under another name. Where it can, it keeps the very file: other machines that share the
// directory over the network may still run it.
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
	if err := os.Remove(g.old()); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("back up the old binary: %w", err)
	}
	if same && os.Link(g.File, g.old()) == nil {
		return nil
	}
	return copyProgram(g.before, g.old(), g.before)
}

func (g *guard) putBack() error {
	back := g.File + ".new"
	if err := copyProgram(g.old(), back, g.old()); err != nil {
		return err
	}
	return swap(back, g.File)
}

// copyProgram copies a program, with the rights of another one, and makes the copy durable.
func copyProgram(from, to, like string) error {
	in, err := os.Open(from)
	if err != nil {
		return fmt.Errorf("copy binary: %w", err)
	}
	defer in.Close()
	info, err := os.Stat(like)
	if err != nil {
		return fmt.Errorf("copy binary: %w", err)
	}
	if err := os.Remove(to); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("copy binary: %w", err) // one that was left behind may be running
	}
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o700)
	if err != nil {
		return fmt.Errorf("copy binary: %w", err)
	}
	_, err = io.Copy(out, in)
	if err = errors.Join(err, out.Chmod(info.Mode().Perm()), out.Sync(), out.Close()); err != nil {
		return errors.Join(fmt.Errorf("copy binary: %w", err), os.Remove(to))
	}
	return nil
}

// swap puts a file in the place of another one, also for a machine that loses its power.
func swap(from, to string) error {
	if err := atomicfile.Rename(from, to); err != nil {
		return fmt.Errorf("replace binary: %w", err)
	}
	return nil
}

// awaitNode waits until another process than before is ready; else it says why not.
func (g *guard) awaitNode(ctx context.Context, before int) message.Message {
	limit, cancel := context.WithTimeout(ctx, g.patience)
	defer cancel()
	for !g.ready(limit, before) {
		if backoff.Sleep(limit, 200*time.Millisecond) != nil {
			return message.New("upgrade.not_up", "time", g.patience)
		}
	}
	return message.Message{}
}

// ready says whether a node runs the program that lies in place, has a leader, and follows its log.
func (g *guard) ready(ctx context.Context, before int) bool {
	r, err := datadir.ReadRunning(g.dataDir)
	if err != nil || r.PID == before {
		return false
	}
	runs, err := os.Stat("/proc/" + strconv.Itoa(r.PID) + "/exe")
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
