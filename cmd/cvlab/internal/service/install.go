//go:build linux

// Package service implements "cvlab install" and "cvlab uninstall".
package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/access"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/daemon"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/local"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/systemd"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/node"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/node/procinfo"
)

type installFlags struct {
	user, print   bool
	join, account string
	node          config.NodeFlags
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
		Short: "Install this machine's node as a systemd service",
		Long: `Write a systemd unit for this machine's node, then enable and start it. Restarting or upgrading
the node does not affect running experiments.

install accepts every flag of "cvlab up". A node that is already running keeps its data, account
and options, and the options of an earlier install are preserved.

As root, this installs a system service, and all users' experiments run as the account that owns
the data directory: root, or --account. With --user, it installs a user service, and they run as
you.`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runInstall(cmd.Context(), env, f) },
	}
	f.define(c)
	f.node.Define(f.up, false)
	c.Flags().AddFlagSet(f.up)
	c.Flags().StringVar(&f.account, "account", "", "account that the node and all its experiments run as (default: the existing node's account, or root)")
	c.Flags().StringVar(&f.join, "join", "", "join the cluster of this member (host or host:port) instead of creating a new one")
	c.Flags().StringVar(&f.node.Token, "token", "", "join token")
	c.Flags().StringVar(&f.node.TokenFile, "token-file", "", "read the join token from this file")
	return c
}

// UninstallCommand returns "cvlab uninstall".
func UninstallCommand(ios *term.IO) *cobra.Command {
	var f installFlags
	c := &cobra.Command{
		Use:   "uninstall",
		Short: "Remove the systemd service, keeping data and running experiments",
		Args:  cli.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return uninstall(cmd.Context(), ios, f) },
	}
	f.define(c)
	return c
}

// temporary says whether the program is one that "go run" has built and will remove.
func temporary(program string) bool {
	inside, err := filepath.Rel(os.TempDir(), program)
	return err == nil && !strings.HasPrefix(inside, "..") || strings.Contains(program, "/go-build")
}

// installation is what install has found and is going to do.
type installation struct {
	systemd.Unit
	dir string
	// here is the node that runs now, nil for none.
	here *procinfo.Process
	// began says that the data directory has had a node before.
	began bool
}

func runInstall(ctx context.Context, env *cli.Env, f *installFlags) error {
	i, err := planInstall(env, f)
	if err != nil {
		return err
	}
	s := serviceOf(env.IO, i.Unit)
	if f.print {
		text, err := i.Text()
		if err != nil {
			return err
		}
		fmt.Fprintf(env.Stdout, "# %s\n%s\n# then:\n", i.Path, text)
		for _, c := range s.startCommands() {
			fmt.Fprintf(env.Stdout, "# %s\n", strings.Join(c, " "))
		}
		if f.user {
			fmt.Fprintln(env.Stdout, "# loginctl enable-linger")
		} else if i.Account != "root" {
			fmt.Fprintln(env.Stdout, "# loginctl enable-linger", i.Account)
		}
		if f.join != "" {
			fmt.Fprintf(env.Stdout, "# cvlab join %s\n", f.join)
		}
		return nil
	}
	if err := s.available(ctx); err != nil {
		return err
	}
	if f.join != "" && !datadir.Admitted(i.dir) {
		if f.node.Token, err = daemon.JoinToken(ctx, env.IO, &f.node); err != nil {
			return err
		}
	}
	undo, err := startInstalled(ctx, env.IO, i, s)
	if err != nil {
		return err
	}
	if f.join != "" {
		if err := joinInstalled(ctx, env.IO, i, f); err != nil {
			if !i.began {
				err = errors.Join(err, undo(ctx))
			}
			return err
		}
	}
	return tellInstalled(ctx, env.IO, i, s)
}

// planInstall finds out which node is meant, and with which options and rights it is to run.
func planInstall(env *cli.Env, f *installFlags) (*installation, error) {
	s, err := config.Load()
	if err != nil {
		return nil, err
	}
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("find the cvlab binary: %w", err)
	}
	if temporary(self) && !f.print {
		return nil, exitcode.Usagef("Cannot install a temporary binary (%s). Build it first: go build -o /usr/local/bin/cvlab ./cmd/cvlab", self)
	}
	i := &installation{}
	if i.Unit, err = systemd.FindUnit(f.user); err != nil {
		return nil, err
	}
	if i.dir, i.here, err = nodeHere(env, f, s); err != nil {
		return nil, err
	}
	i.began = datadir.Begun(i.dir)
	if err := i.chooseAccount(f); err != nil {
		return nil, err
	}
	if err := i.mayKeep(); err != nil {
		return nil, err
	}
	if err := i.chooseOptions(f, s); err != nil {
		return nil, err
	}
	i.Words = append([]string{self, "up", "--data", i.dir}, commandWords(f.up)...)
	if !f.print {
		if err := i.checkDisk(); err != nil {
			return nil, err
		}
	}
	i.Mount, err = datadir.MountOf(i.dir)
	return i, err
}

// chooseOptions completes the options given now by those of before.
func (i *installation) chooseOptions(f *installFlags, s config.Settings) error {
	cwd, err := os.Getwd()
	if err != nil {
		return fmt.Errorf("get the working directory: %w", err)
	}
	if err := config.AbsolutePaths(f.up, cwd); err != nil {
		return err
	}
	before := systemd.InstalledWords(i.Path)
	if i.here != nil {
		before, cwd = i.here.Args, i.here.Cwd
	}
	if len(before) > 1 {
		if err := carryOver(f.up, before[1:], cwd); err != nil {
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
	if err != nil || why.IsZero() || why.Code() == "start.data_absent" { // the disk is there, and new
		return err
	}
	return &exitcode.Error{Code: exitcode.Failed, Err: errors.New(why.String())}
}

// startInstalled writes the unit and has systemd start it; a node that runs in another way is ended first. When the service does not start,
// all is as before, and the error says why.
func startInstalled(ctx context.Context, ios *term.IO, i *installation, s service) (undo func(context.Context) error, err error) {
	if err := i.prepareData(); err != nil {
		return nil, err
	}
	putBack, err := i.Write()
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
		if err := endHere(ctx, ios, i, s); err != nil {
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
	why := cmp.Or(s.reason(ctx, began), err.Error())
	err = fmt.Errorf("the service failed to start: %s", why)
	if uerr := undo(context.WithoutCancel(ctx)); uerr != nil {
		return nil, fmt.Errorf("%w\nRolling back the installation also failed: %w", err, uerr)
	}
	if before {
		return nil, fmt.Errorf("%w\nThe previous service was restored", err)
	}
	return nil, fmt.Errorf("%w\nNothing was installed", err)
}

// endLimit bounds how long a node may take to end.
const endLimit = 45 * time.Second

// endHere ends a node that was started by hand; its experiments go on.
func endHere(ctx context.Context, ios *term.IO, i *installation, s service) error {
	fmt.Fprintf(ios.Stderr, "Converting the running node (PID %d, user %s) to a service. Its experiments are not affected\n", i.here.PID, local.AccountName(i.here.UID))
	if i.here.Unit != "" { // it would be started again
		if err := s.run(ctx, "stop", i.here.Unit); err != nil {
			return err
		}
	} else if err := syscall.Kill(i.here.PID, syscall.SIGTERM); err != nil && !errors.Is(err, syscall.ESRCH) {
		return fmt.Errorf("stop the running node: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, endLimit)
	defer cancel()
	return local.Until(ctx, "the running node to exit", func() bool { return !datadir.Locked(i.dir) })
}

// joinInstalled has the node that was just started join a cluster, unless it is in one with others.
func joinInstalled(ctx context.Context, ios *term.IO, i *installation, f *installFlags) error {
	c, err := local.Client(i.dir)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*daemon.JoinTimeout)
	defer cancel()
	var members int
	err = local.Until(ctx, "the node to load its cluster", func() bool {
		s, err := c.Cluster(ctx)
		if err == nil {
			members = len(s.Nodes)
		}
		return members > 1 || members == 1 && s.Leader != nil
	})
	if err != nil {
		return err
	}
	if members > 1 {
		fmt.Fprintf(ios.Stdout, "This machine is already in a cluster of %d machines and stays there\n", members)
		return nil
	}
	_, err = daemon.JoinRunning(ctx, ios, &f.node, i.dir, f.join)
	return err
}

// tellInstalled says what there is now, and where.
func tellInstalled(ctx context.Context, ios *term.IO, i *installation, s service) error {
	fmt.Fprintf(ios.Stdout, "Installed %s. The node is running and starts automatically at boot\n", i.Path)
	if i.User {
		s.linger(ctx)
	} else if i.Account != "root" {
		fmt.Fprintf(ios.Stdout, "All users' experiments on this machine run as %s\n", i.Account)
		s.delegate(ctx, i.Account)
	}
	if c, err := local.Client(i.dir); err == nil {
		ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
		defer cancel()
		text := ""
		if err := local.Until(ctx, "a leader", func() bool { text, err = access.SignInLink(ctx, c); return err == nil }); err == nil {
			if s, err := c.Cluster(ctx); err == nil && i.Account == "root" {
				fmt.Fprintln(ios.Stdout, term.Plain(s.Accounts.Sentence))
			}
			fmt.Fprint(ios.Stdout, text)
		} else {
			fmt.Fprintf(ios.Stdout, "open     %s\n         (sign in with cvlab open once the cluster has a leader)\n", c.URL())
		}
	}
	ios.Hint("Status: systemctl%s status %s\nLogs: journalctl%s -u %s", userFlag(i.User), i.Name, userFlag(i.User), i.Name)
	return nil
}

func userFlag(user bool) string {
	if user {
		return " --user"
	}
	return ""
}

func uninstall(ctx context.Context, ios *term.IO, f installFlags) error {
	u, err := systemd.FindUnit(f.user)
	if err != nil {
		return err
	}
	s := serviceOf(ios, u)
	if f.print {
		fmt.Fprintf(ios.Stdout, "# %s\n# rm %s\n# %s\n", strings.Join(s.command("disable", "--now", u.Name), " "), u.Path, strings.Join(s.command("daemon-reload"), " "))
		return nil
	}
	if _, err := os.Stat(u.Path); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s not found\nPass --user to uninstall a user service, or omit it for the system service", u.Path)
	}
	dir := systemd.InstalledData(u.Path)
	if err := s.run(ctx, "disable", "--now", u.Name); err != nil {
		return err
	}
	if err := os.Remove(u.Path); err != nil {
		return fmt.Errorf("remove the unit: %w", err)
	}
	if err := s.run(ctx, "daemon-reload"); err != nil {
		return err
	}
	fmt.Fprintf(ios.Stdout, "Removed %s. Running experiments continue, and the data remains in %s (to use it again: cvlab up --data %[2]s)\n", u.Path, cmp.Or(dir, "its directory"))
	return nil
}
