//go:build linux

package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/machines"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/datamove"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/local"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/node/procinfo"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// A conversion changes the account or the data directory of an existing node: drain, stop, move,
// start, resume. Before the move is committed, a failure restarts the node as it was. After that,
// and after a crash at any point, the next install continues from the journal.

const (
	systemData  = "/var/lib/cvlab"
	journalFile = "/var/lib/cvlab-conversion.json"
	lockFile    = "/run/cvlab-install.lock"
	// leaderTimeout is how long a conversion waits for the node to have a leader.
	leaderTimeout = time.Minute
)

// lockInstall excludes other installs of the system service until the file is closed.
func lockInstall() (*os.File, error) {
	f, err := os.OpenFile(lockFile, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock the installation: %w", err)
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		return nil, errors.Join(errors.New("another cvlab install is running on this machine\nWait for it to finish"), f.Close())
	}
	return f, nil
}

// recoverConversion returns the conversion that was interrupted, or nil. It makes the data usable
// on one side of the move, and completes the flags so that this install has the same goal.
func recoverConversion(ctx context.Context, env *cli.Env, f *installFlags) (*datamove.Move, error) {
	m, err := datamove.Load(journalFile)
	if m == nil {
		return nil, err
	}
	_, _ = fmt.Fprintf(env.Stderr, "Continuing the interrupted conversion of %s\n", m.From)
	if m.Committed() {
		env.Data = m.To
		f.account = local.AccountName(m.New.UID)
		f.moveTo = ""
		err = m.Adopt(ctx)
	} else {
		// Naming the former account cancels the conversion.
		if f.account != local.AccountName(m.Old.UID) {
			f.account, f.moveTo = cmp.Or(f.account, local.AccountName(m.New.UID)), cmp.Or(f.moveTo, m.To)
		}
		env.Data = m.From
		err = m.Abort()
	}
	f.before = m.Args
	return m, err
}

// planMove decides whether the node must be converted, and checks that it can be.
func (i *installation) planMove(f *installFlags) error {
	if f.user || !i.began {
		if f.moveTo != "" {
			return fmt.Errorf("--move-to needs the system service and an existing installation, which %s does not have\nTo choose the directory of a new installation, use --data", i.dir)
		}
		return nil
	}
	changed := i.runsAs.UID != i.owner.UID
	if !changed && f.moveTo == "" {
		return nil
	}
	to := f.moveTo
	if to == "" {
		// A directory outside the home was probably chosen for its disk.
		to = i.dir
		dir, _ := filepath.EvalSymlinks(i.dir) // Plan reports the error
		if home, err := filepath.EvalSymlinks(i.owner.home); err == nil && i.owner.home != "" && subpath.Within(dir, home) {
			to = systemData
		}
	}
	m, err := datamove.Plan(journalFile, i.dir, to, i.runsAs.Owner)
	if err == nil && (changed || m.From != m.To) {
		i.move = m
	}
	return err
}

// convert drains and stops the node, and hands its data over. It then points i to the new
// directory. earlier is an interrupted conversion of the same node, or nil.
func convert(ctx context.Context, ios *term.IO, i *installation, f *installFlags, earlier *datamove.Move) error {
	m := i.move
	m.Args = commandWords(f.up)
	datadir.ReleaseInodes(m.From) // the journal and the unit may be on the same disk
	if err := i.startAsBefore(ctx, ios); err != nil {
		return err
	}
	c, status, err := awaitLeader(ctx, m.From, leaderTimeout)
	if err != nil {
		return fmt.Errorf("cannot drain the machine: %w\nCheck that a quorum of machines is online (cvlab machine list), and run the command again", err)
	}
	if m.New.UID == 0 && m.Old.UID != 0 && status.Accounts.Rule != fsm.AccountOfPerson && !f.jobsAsRoot && earlier == nil {
		return errors.New("this cluster starts runs as the cvlab service's account, so they would all run as root\n" +
			"Run them as their submitters first: cvlab cluster accounts person. To accept root, add --accounts node")
	}
	d, err := ownDevice(ctx, c, status)
	if err != nil {
		return err
	}
	m.WasDraining = d.Draining
	if earlier != nil {
		m.WasDraining = earlier.WasDraining
	}
	if err := m.Save(); err != nil {
		return err
	}

	if err = drain(ctx, ios, c, status, f.now); err == nil {
		err = i.handOver(ctx, ios)
	}
	if err != nil && !m.Committed() {
		_, _ = fmt.Fprintln(ios.Stderr, "Undoing the conversion")
		if uerr := i.rollBack(context.WithoutCancel(ctx), ios); uerr != nil {
			return unfinished(errors.New(err.Error() + "\nUndoing it also failed: " + uerr.Error()))
		}
		_, _ = fmt.Fprintf(ios.Stderr, "cvlab runs as %s on %s, as before\n", i.owner.name, m.From)
		return err
	}
	if err == nil {
		err = m.Adopt(ctx)
	}
	if err != nil {
		return unfinished(err)
	}
	i.here = nil
	i.dir = m.To
	return nil
}

// unfinished adds the next step to the error of a conversion. It does not wrap err, so that it is
// also printed after Ctrl-C.
func unfinished(err error) error {
	return fmt.Errorf("%v\nThe conversion is unfinished, and no data is lost. %s", err, local.SudoPath("To finish it: sudo cvlab install"))
}

// startAsBefore starts a stopped node under its present account. Its experiments may still be
// running, and only the node can drain them.
func (i *installation) startAsBefore(ctx context.Context, ios *term.IO) error {
	if datadir.Locked(i.move.From) {
		return nil
	}
	if err := i.removeUserUnit(ctx); err != nil {
		return err
	}
	before := *i
	before.here = nil
	before.dir = i.move.From
	before.Account = i.owner.name
	_, err := startInstalled(ctx, ios, &before)
	return err
}

// removeUserUnit removes the owner's user service if it is the one of this node.
func (i *installation) removeUserUnit(ctx context.Context) error {
	if i.userUnit == nil {
		return nil
	}
	return i.owner.removeUnit(ctx, *i.userUnit)
}

// awaitLeader returns a client for the node on dir once that node has caught up with a leader.
func awaitLeader(ctx context.Context, dir string, timeout time.Duration) (c *client.Client, status api.ClusterStatus, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err = local.Until(ctx, "the cluster to have a leader", func() bool {
		var err error
		if c, err = local.Client(dir); err != nil {
			return false
		}
		now, current, err := currentStatus(ctx, c)
		if err == nil {
			status = now
		}
		return current
	})
	return c, status, err
}

// currentStatus returns the cluster's status, and whether the node has a leader and has caught up
// with it. Until then, the status may lack machines and settings.
func currentStatus(ctx context.Context, c *client.Client) (status api.ClusterStatus, current bool, err error) {
	status, err = c.Cluster(ctx)
	if err != nil || status.Leader == nil {
		return status, false, err
	}
	if _, err := ownDevice(ctx, c, status); err != nil { // this request waits for the replica
		return status, false, nil
	}
	status, err = c.Cluster(ctx)
	return status, err == nil && status.Leader != nil, err
}

func ownDevice(ctx context.Context, c *client.Client, status api.ClusterStatus) (api.Device, error) {
	list, err := c.Devices(ctx)
	if err != nil {
		return api.Device{}, err
	}
	at := slices.IndexFunc(list, func(d api.Device) bool { return d.ID == status.Answered.ID })
	if at < 0 {
		return api.Device{}, errors.New("this machine is not a member of its cluster\nCheck it with: cvlab doctor")
	}
	return list[at], nil
}

// drain returns when no experiment runs on the node, and none can start there.
func drain(ctx context.Context, ios *term.IO, c *client.Client, status api.ClusterStatus, now bool) error {
	id := status.Answered.ID
	name := term.Plain(status.Answered.Name)
	request := c.Drain
	hint := " to finish. Press Ctrl-C to cancel; with --now, they are checkpointed and moved instead"
	if now {
		request = c.DrainNow
		hint = " to checkpoint and stop"
	}
	_, _ = fmt.Fprintf(ios.Stderr, "Draining %s\n", name)
	if err := request(ctx, id); err != nil {
		return err
	}
	// A replica that has the drain also has every assignment before it.
	limit, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	err := local.Until(limit, "the machine to be drained", func() bool {
		d, err := ownDevice(limit, c, status)
		return err == nil && d.Draining
	})
	if err != nil {
		return err
	}
	d, err := machines.WaitUntilEmpty(ctx, ios, c, id, func(d api.Device) string {
		return "Waiting for runs " + display.Ranges(d.Running) + hint
	})
	switch {
	case err != nil:
		return err
	case !d.Draining:
		return fmt.Errorf("%s was resumed while it was being drained\nRun the command again", name)
	case len(d.Strays) > 0:
		return fmt.Errorf("an orphan attempt of run %d is still on this machine\nKill it first: cvlab machine kill-orphan %s %s", d.Strays[0].Experiment, name, d.Strays[0].Token)
	}
	return nil
}

// handOver stops the drained node so that a reboot does not start it, and commits the move.
func (i *installation) handOver(ctx context.Context, ios *term.IO) error {
	m := i.move
	s := serviceOf(ios, i.Unit)
	stopping := context.WithoutCancel(ctx) // a rollback must find the node either running or stopped
	if err := i.removeUserUnit(stopping); err != nil {
		return err
	}
	if s.run(stopping, "cat", s.name) == nil {
		if err := s.run(stopping, "disable", "--now", s.name); err != nil {
			return err
		}
	}
	if here := procinfo.FindProcess(m.From); here != nil {
		if err := endHere(stopping, here, s); err != nil {
			return err
		}
	}
	lock, err := datadir.Lock(m.From)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }()
	return m.Commit(ctx, func(size uint64) {
		_, _ = fmt.Fprintf(ios.Stderr, "Copying %s from %s to %s\n", term.Size(size), m.From, m.To)
	})
}

// rollBack returns the node to service after a conversion that was not committed.
func (i *installation) rollBack(ctx context.Context, ios *term.IO) error {
	if err := i.move.Abort(); err != nil {
		return err
	}
	if err := i.startAsBefore(ctx, ios); err != nil {
		return err
	}
	return finishConversion(ctx, i.move, i.move.From)
}

// finishConversion deletes what the move has left and resumes the node, which runs on dir.
func finishConversion(ctx context.Context, m *datamove.Move, dir string) error {
	c, status, err := awaitLeader(ctx, dir, leaderTimeout)
	if err != nil {
		return err
	}
	if m.Committed() {
		if err := m.Retire(); err != nil {
			return err
		}
	}
	if !m.WasDraining {
		if err := c.Resume(ctx, status.Answered.ID); err != nil {
			return fmt.Errorf("resume the machine: %w", err)
		}
	}
	return m.Forget()
}
