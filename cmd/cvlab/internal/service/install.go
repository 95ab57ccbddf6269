//go:build linux

// Package service implements "cvlab install" and "cvlab uninstall".
package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/daemon"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/datamove"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/local"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/systemd"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/node/doctor"
	"github.com/deveronica/cvlab/node/procinfo"
	"github.com/deveronica/cvlab/node/upgrade"
)

type installFlags struct {
	user, print, now      bool
	join, account, moveTo string
	node                  config.NodeFlags
	// jobsAsRoot is set if this command line has --accounts node.
	jobsAsRoot bool
	// before holds the node's flags from an interrupted conversion.
	before []string
	// up are the flags of node, as up defines them.
	up *pflag.FlagSet
}

func (f *installFlags) define(c *cobra.Command) {
	c.Flags().BoolVar(&f.user, "user", false, "use a systemd user service, which does not require root")
	c.Flags().BoolVar(&f.print, "print", false, "print the files and commands without applying them")
}

// InstallCommand returns "cvlab install".
func InstallCommand(env *cli.Env) *cobra.Command {
	f := &installFlags{up: pflag.NewFlagSet("up", pflag.ContinueOnError)}
	c := &cobra.Command{
		Use:   "install [--join PEER]",
		Short: "Install cvlab on this machine as a systemd service",
		Long: `Run cvlab on this machine as a systemd service. On a new machine, install creates a
new cluster and prints a sign-in link and the line that adds other machines. An existing installation keeps
its cluster, data, account and options, and its runs continue.

With sudo, a new installation runs as root, and each run starts as the user who submitted it. With
--user or --account NAME, all runs share one account.

To convert an ordinary user's installation, pass --account root. This drains the machine, moves its data out
of the home directory, and resumes it. If it is interrupted, run it again.

install prints each change that it makes to the machine, and "cvlab uninstall" reverts them.

install accepts every flag of "cvlab up".`,
		Example: `  sudo ./cvlab install                  # set up the first machine
  sudo ./cvlab install --join gpu1      # join gpu1's cluster; asks for a join token
  sudo ./cvlab install --account root   # convert an installation that was started with cvlab up`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runInstall(cmd.Context(), env, f) },
	}
	f.define(c)
	f.node.Define(f.up, false)
	c.Flags().AddFlagSet(f.up)
	c.Flags().StringVar(&f.account, "account", "", "account that cvlab runs as; only root starts runs as their submitters (default: the existing installation's account, or root)")
	c.Flags().StringVar(&f.moveTo, "move-to", "", "drain the machine and move its data to this directory")
	c.Flags().BoolVar(&f.now, "now", false, "when draining, checkpoint active runs and move them instead of waiting for them")
	c.Flags().StringVar(&f.join, "join", "", "join the cluster of this member (host or host:port) instead of creating a new one")
	c.Flags().StringVar(&f.node.Token, "token", "", "join token")
	c.Flags().StringVar(&f.node.TokenFile, "token-file", "", "read the join token from this file")
	c.Flags().Bool("new-cluster", false, "accepted as by up; install implies it")
	_ = c.Flags().MarkHidden("new-cluster") // it exists
	return c
}

// installation is what install has found and is going to do.
type installation struct {
	systemd.Unit
	dir string
	// binary is what the service runs. copyOf is the running binary if it must be copied there.
	binary, copyOf string
	// flags are the options of the node.
	flags *pflag.FlagSet
	// runsAs is the account of the system service, and owner that of the existing data.
	runsAs, owner account
	// here is the node that runs now, nil for none.
	here *procinfo.Process
	// userUnit is the owner's user service for this node, if the system service is to replace it.
	userUnit *systemd.Unit
	// began says that the data directory has had a node before.
	began bool
	// replacesUnit says that the service was installed before.
	replacesUnit bool
	// move is the planned conversion, or nil.
	move *datamove.Move
	host *host
}

// hostSteps returns the changes to the machine that the service needs.
func (i *installation) hostSteps(ctx context.Context, f *installFlags) []hostStep {
	if i.User {
		return nil
	}
	return i.host.plan(ctx, i.binary, i.runsAs.UID == 0 && !f.node.ServerOnly)
}

func runInstall(ctx context.Context, env *cli.Env, f *installFlags) (err error) {
	f.jobsAsRoot = f.node.Accounts == string(fsm.AccountOfNode)
	var m *datamove.Move
	if !f.user && !f.print {
		if os.Geteuid() != 0 {
			return errors.New(local.SudoPath("installing the system service requires root\nRun: sudo cvlab install. Without root, all runs use your account: cvlab install --user"))
		}
		lock, err := lockInstall()
		if err != nil {
			return err
		}
		defer func() { _ = lock.Close() }()
		if m, err = recoverConversion(ctx, env, f); err != nil {
			return err
		}
	}
	i, err := planInstall(ctx, env, f)
	if err == nil && !f.print {
		i, err = offerLargerDisk(ctx, env, f, i)
	}
	if err != nil {
		return err
	}
	if i.host, err = openHost(serviceOf(env.IO, i.Unit), i.Path); err != nil {
		return err
	}
	if f.print {
		return printPlan(ctx, env.IO, i, f)
	}
	if err := i.host.available(ctx); err != nil {
		return err
	}
	did := kept
	if !datadir.Admitted(i.dir) {
		did = founded
		if err := datadir.ClearLeft(i.dir); err != nil {
			return err
		}
		if f.join != "" {
			if f.node.Token, err = daemon.JoinToken(ctx, env.IO, &f.node); err != nil {
				return err
			}
		}
	}
	i.replacesUnit = systemd.InstalledWords(i.Path) != nil
	fresh := !i.began || (i.here == nil && i.move == nil && !i.replacesUnit)
	if err := i.host.saveEditedUnit(); err != nil {
		return err
	}
	if i.move != nil {
		if err := convert(ctx, env.IO, i, f, m); err != nil {
			return err
		}
		m = i.move
	}
	undo, err := startInstalled(ctx, env.IO, i)
	if err == nil && m != nil {
		err = finishConversion(ctx, m, i.dir)
	}
	if err != nil && m != nil {
		return unfinished(err)
	}
	if err != nil {
		return err
	}
	if f.join != "" {
		if did, err = joinInstalled(ctx, env.IO, i, f); err != nil {
			if fresh {
				err = errors.Join(err, undo(context.WithoutCancel(ctx)))
			}
			return err
		}
	}
	report(ctx, env.IO, i, f, did, m)
	return nil
}

// printPlan prints what install would do.
func printPlan(ctx context.Context, ios *term.IO, i *installation, f *installFlags) error {
	var b strings.Builder
	step := func(words ...string) { b.WriteString("# " + strings.Join(words, " ") + "\n") }
	if m := i.move; m != nil {
		step("drain and stop cvlab", "on", m.From)
		if m.From != m.To {
			step("move its data to", m.To)
		}
		step(fmt.Sprintf("give the data to %s, and resume the machine once it has started", i.Account))
		i.dir = m.To
	}
	if i.copyOf != "" {
		step("install", i.copyOf, i.binary)
	}
	if err := i.completeUnit(); err != nil {
		return err
	}
	text, err := i.Text()
	if err != nil {
		return err
	}
	step(i.Path)
	b.WriteString(text + "\n")
	step("then:")
	for _, c := range serviceOf(ios, i.Unit).startCommands() {
		step(c...)
	}
	for _, s := range i.hostSteps(ctx, f) {
		step(s.command)
	}
	if f.user {
		step("loginctl enable-linger")
	} else if i.runsAs.UID != 0 {
		step("loginctl enable-linger", i.Account)
	}
	if f.join != "" {
		step("cvlab join", f.join)
	}
	_, err = fmt.Fprint(ios.Stdout, b.String())
	return err
}

// planInstall finds out which node is meant, and with which options and rights it is to run.
func planInstall(ctx context.Context, env *cli.Env, f *installFlags) (*installation, error) {
	s, err := config.Load()
	if err != nil {
		return nil, err
	}
	i := &installation{flags: f.up}
	if i.Unit, err = systemd.FindUnit(f.user); err != nil {
		return nil, err
	}
	if i.dir, i.here, err = nodeHere(env, f, s); err != nil {
		return nil, err
	}
	i.began = datadir.Begun(i.dir)
	for _, step := range []func(*installFlags) error{i.chooseAccount, i.chooseBinary, i.planMove, i.mayKeep} {
		if err := step(f); err != nil {
			return nil, err
		}
	}
	if err := i.chooseOptions(ctx, f, s); err != nil || f.print {
		return i, err
	}
	if err := i.checkDisk(); err != nil {
		return nil, err
	}
	if _, named := env.DataDir(s); !named && !f.user && !i.began && datadir.Admitted(systemData) {
		return nil, fmt.Errorf("the service's directory %s is empty, but %s holds cvlab's data\n"+
			"To use that data, add --data %[2]s. To start without it, add --data %[1]s", i.dir, systemData)
	}
	if dir := i.dir; !f.user && i.runsAs.UID == 0 && !f.node.ServerOnly {
		if i.move != nil {
			dir = i.move.To
		}
		// An existing node reports this itself, and may still be needed as a voter.
		if !i.began || i.move != nil {
			err = doctor.CheckAccess(dir)
		}
	}
	return i, err
}

// chooseBinary selects the binary of the service. Root must not run one that others can replace.
func (i *installation) chooseBinary(f *installFlags) (err error) {
	if i.binary, err = os.Executable(); err != nil {
		return fmt.Errorf("find the cvlab binary: %w", err)
	}
	switch {
	case !f.user && i.runsAs.UID == 0 && (temporary(i.binary) || foreignPart(i.binary) != ""):
		i.copyOf = i.binary
		i.binary = systemBinary
	case temporary(i.binary) && !f.print:
		return exitcode.Usagef("Cannot install a temporary binary (%s). Build it first: go build -o %s ./cmd/cvlab", i.binary, systemBinary)
	}
	return nil
}

// completeUnit fills in the parts of the unit that depend on the data directory.
func (i *installation) completeUnit() (err error) {
	i.Words = append([]string{i.binary, "up", "--data", i.dir}, commandWords(i.flags)...)
	i.Mount, err = datadir.MountOf(i.dir)
	return err
}

// chooseOptions completes the options given now by those of before.
func (i *installation) chooseOptions(ctx context.Context, f *installFlags, s config.Settings) error {
	cwd, err := os.Getwd()
	if err != nil {
		return fmt.Errorf("get the working directory: %w", err)
	}
	if err := config.AbsolutePaths(f.up, cwd); err != nil {
		return err
	}
	before := systemd.InstalledWords(i.Path)
	if i.userUnit != nil {
		before = systemd.InstalledWords(i.userUnit.Path)
	}
	if i.here != nil {
		before = i.here.Args
		cwd = i.here.Cwd
	}
	var fromFile []string
	if i.move != nil && i.owner.UID != i.runsAs.UID && i.owner.home != "" {
		if fromFile, err = i.owner.nodeFlags(ctx); err != nil {
			return err
		}
	}
	for _, words := range [][]string{f.before, before, fromFile} { // the first that has a flag wins
		if err := carryOver(f.up, words, cwd); err != nil {
			return err
		}
	}
	name := os.Getenv("CVLAB_DEVICE_ID")
	if r, err := datadir.ReadRunning(i.dir); err == nil && i.here != nil {
		name = cmp.Or(name, r.Name)
	}
	host, err := os.Hostname()
	if err != nil {
		return fmt.Errorf("get the host name: %w", err)
	}
	if name != "" && name != cmp.Or(s.Node.Name, host) && !f.up.Changed("name") {
		return f.up.Set("name", name)
	}
	return nil
}

// checkDisk refuses to install a node on a mount point whose disk is absent.
func (i *installation) checkDisk() error {
	o := node.Options{DataDir: i.dir}
	if !i.began {
		o.DataMount = systemd.InstalledMount(i.Path)
	}
	why, err := node.MissingDisk(o)
	if err != nil || why.IsZero() {
		return err
	}
	return &exitcode.Error{Code: exitcode.Failed, Err: errors.New(why.String())}
}

// startInstalled writes the unit and has systemd start it; a node that runs in another way is ended
// first. When the service does not start, all is as before, and the error says why.
func startInstalled(ctx context.Context, ios *term.IO, i *installation) (undo func(context.Context) error, err error) {
	s := serviceOf(ios, i.Unit)
	if err := errors.Join(i.prepareData(), i.completeUnit()); err != nil {
		return nil, err
	}
	putBack, err := i.writeFiles(ios)
	if err != nil {
		return nil, err
	}
	before := s.active(ctx)
	undo = func(ctx context.Context) error {
		if before {
			return errors.Join(putBack(), s.run(ctx, "daemon-reload"), s.run(ctx, "restart", i.Name))
		}
		return errors.Join(s.run(ctx, "disable", "--now", i.Name), putBack(), s.run(ctx, "daemon-reload"))
	}
	if i.here != nil && i.here.Unit != i.Name {
		_, _ = fmt.Fprintf(ios.Stderr, "Handing the running cvlab process (PID %d, user %s) over to systemd. Its runs are not affected\n", i.here.PID, local.AccountName(i.here.UID))
		if err := endHere(ctx, i.here, s); err != nil {
			return nil, errors.Join(err, putBack())
		}
	}
	began := time.Now()
	for _, command := range s.startCommands() {
		if err = s.execute(ctx, command); err != nil {
			break
		}
	}
	if err == nil {
		return undo, nil
	}
	why := cmp.Or(upgrade.ExitReason(ctx, s.name, s.user, began), err.Error())
	err = fmt.Errorf("the service failed to start: %s", why)
	if uerr := undo(context.WithoutCancel(ctx)); uerr != nil {
		return nil, fmt.Errorf("%w\nRolling back the installation also failed: %w", err, uerr)
	}
	if before {
		return nil, fmt.Errorf("%w\nThe previous service was restored", err)
	}
	return nil, fmt.Errorf("%w\nNothing was installed", err)
}

// writeFiles writes the unit, and the binary if it needs a copy. undo restores the previous files.
func (i *installation) writeFiles(ios *term.IO) (undo func() error, err error) {
	undoBinary := func() error { return nil }
	if i.copyOf != "" && !isRootsCopy(proc.Executable, i.binary) {
		if undoBinary, err = copyBinary(proc.Executable, i.binary); err != nil {
			return nil, err
		}
		_, _ = fmt.Fprintf(ios.Stderr, "Copied the binary to %s, where only root can change it\n", i.binary)
	}
	undoUnit, err := i.Write()
	if err != nil {
		return nil, errors.Join(err, undoBinary())
	}
	return func() error { return errors.Join(undoUnit(), undoBinary()) }, nil
}

// endLimit bounds how long a node may take to end.
const endLimit = 45 * time.Second

// endHere stops a node that s does not manage. Its experiments keep running.
func endHere(ctx context.Context, here *procinfo.Process, s service) error {
	if here.Unit != "" { // it would be started again
		if err := s.run(ctx, "stop", here.Unit); err != nil {
			return err
		}
	} else if err := syscall.Kill(here.PID, syscall.SIGTERM); err != nil && !errors.Is(err, syscall.ESRCH) {
		return fmt.Errorf("stop the running cvlab process: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, endLimit)
	defer cancel()
	return local.Until(ctx, "the running cvlab process to exit", func() bool { return !datadir.Locked(here.Dir) })
}

// joinInstalled has the node that was just started join a cluster, unless it is in one with others.
func joinInstalled(ctx context.Context, ios *term.IO, i *installation, f *installFlags) (outcome, error) {
	c, err := local.Client(i.dir)
	if err != nil {
		return kept, err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*daemon.JoinTimeout)
	defer cancel()
	var members int
	err = local.Until(ctx, "cvlab to load its cluster", func() bool {
		s, current, _ := currentStatus(ctx, c) // an error is retried
		members = len(s.Nodes)
		return members > 1 || current
	})
	if err != nil || members > 1 {
		return kept, err
	}
	quiet := *ios
	quiet.Stdout = io.Discard // the report follows
	_, err = daemon.JoinRunning(ctx, &quiet, &f.node, i.dir, f.join)
	return joined, err
}
