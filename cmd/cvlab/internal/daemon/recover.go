//go:build linux

package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cluster/recovery"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/local"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/repair"
)

func recoverCommand(env *cli.Env) *cobra.Command {
	o := repair.RecoverOptions{}
	c := &cobra.Command{
		Use:   "recover",
		Short: "Recover a cluster that has permanently lost quorum",
		Long: `Recover the cluster from this machine's data after most voters are permanently lost. Stop cvlab first.

The command shows how far this machine's log extends, which changes may be lost, and the state of
the other members, and then asks for confirmation. Without a terminal, it changes nothing unless
you pass --yes. Recovery is rejected while another member has a leader or a longer log.

Once cvlab starts here, the other members rejoin automatically and keep their runs,
including members that come online later. A member with changes that are missing here stops and
prints the command to run.`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := config.Load()
			if err != nil {
				return err
			}
			o.DataDir, _ = env.DataDir(s)
			o.Logger = slog.New(slog.NewTextHandler(env.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
			r, err := recoverOnce(cmd.Context(), env.IO, o)
			if err == nil && r.Kept == "" && len(r.Against) == 0 && !o.Carry && !env.JSON {
				o.Carry, err = env.Confirm(cmd.Context(), "Recover the cluster from this machine?")
				if o.Carry {
					r, err = recoverOnce(cmd.Context(), env.IO, o)
				}
			}
			switch {
			case err != nil:
				return err
			case len(r.Against) > 0:
				return &exitcode.Error{Code: exitcode.Failed}
			case r.Kept == "" && !o.Carry:
				fmt.Fprintln(env.Stderr, "Nothing was changed. To recover the cluster from this machine: cvlab admin recover --yes")
			default:
				env.Hint("%s", local.SudoPath("Start cvlab: sudo cvlab install, or cvlab up without a service"))
			}
			return nil
		},
	}
	c.Flags().BoolVar(&o.Carry, "yes", false, "recover without confirmation; the previous files are kept")
	c.Flags().StringVar(&o.Name, "name", "", "name of this machine, if its key was also lost (default: the host name)")
	return c
}

// recoverOnce plans a recovery or does it, and prints what came of that.
func recoverOnce(ctx context.Context, ios *term.IO, o repair.RecoverOptions) (*repair.Recovered, error) {
	r, err := repair.Recover(ctx, o)
	if r == nil || r.Recovery == nil {
		return r, err
	}
	if ios.JSON {
		return r, errors.Join(err, ios.PrintJSON(recovered(r)))
	}
	printRecovery(ios, r)
	return r, err
}

func recovered(r *repair.Recovered) map[string]any {
	members := []map[string]any{}
	for _, m := range r.Peers {
		members = append(members, map[string]any{"id": m.ID, "name": m.Name, "answers": m.Kept(), "last_index": m.Last, "last_term": m.Term, "running": m.Running})
	}
	return map[string]any{
		"cluster": r.Cluster, "name": r.Name, "epoch": r.Epoch, "last_index": r.Last, "last_term": r.Term, "time": r.Time,
		"lost": append([]string{}, r.Lost...), "against": append([]string{}, r.Against...), "kept": r.Kept, "new_key": r.NewKey, "members": members,
		"lost_secrets": r.LostSecrets(),
	}
}

func printRecovery(ios *term.IO, r *repair.Recovered) {
	fmt.Fprintf(ios.Stdout, "cluster   %s (%s), epoch %d after recovery\n", term.Plain(r.Name), r.Cluster, r.Epoch)
	fmt.Fprintf(ios.Stdout, "this machine has a log up to entry %d of term %d, written at %s\n", r.Last, r.Term, r.Time.Local().Format(time.DateTime))
	for _, x := range r.Lost {
		fmt.Fprintf(ios.Stdout, "lost      %s\n", term.Plain(x))
	}
	for _, s := range r.LostSecrets() {
		fmt.Fprintf(ios.Stdout, "lost      %s\n", term.Plain(setAgain(s).String()))
	}
	away := false
	for _, peer := range r.Peers {
		says := fmt.Sprintf("has a log up to entry %d of term %d", peer.Last, peer.Term)
		switch {
		case peer.Err != nil:
			away = true
			says = fmt.Sprintf("is offline (%s); if its disk is intact, start it first", peer.Err)
		case len(r.Against) == 0:
			says += ", and will rejoin the recovered cluster"
			if peer.Running > 0 {
				says += " with " + term.Count(peer.Running, "run")
			}
		}
		fmt.Fprintf(ios.Stdout, "member    %s %s\n", term.Plain(peer.Name), term.Plain(says))
	}
	if len(r.Against) == 0 && len(r.Peers) > 0 && !slices.ContainsFunc(r.Peers, recovery.PeerState.Kept) {
		fmt.Fprintln(ios.Stdout, "No other machine is reachable. Make sure that they are powered off and that this machine is not just disconnected: machines that are still working without it would have to stop")
	}
	if away {
		fmt.Fprintf(ios.Stdout, "may be lost: changes that the offline machines acknowledged after %s; entries that were in flight at that time count as acknowledged\n", r.Time.Local().Format(time.DateTime))
	}
	for _, x := range r.Against {
		fmt.Fprintf(ios.Stdout, "refused   %s\n", term.Plain(x))
	}
	if r.Kept != "" {
		fmt.Fprintf(ios.Stdout, "Cluster recovered. The previous files are in %s\n", term.Plain(r.Kept))
		if len(r.Peers) > 0 {
			fmt.Fprintln(ios.Stdout, "The other machines rejoin automatically when they reach this one. A machine with changes that are missing here stops and reports it")
		}
	}
}

func resetIdentityCommand(env *cli.Env) *cobra.Command {
	var keep, yes bool
	c := &cobra.Command{
		Use:   "reset-identity",
		Short: "Reset a cloned machine's identity, or keep it after a hardware change",
		Args:  cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := config.Load()
			if err != nil {
				return err
			}
			dir, _ := env.DataDir(s)
			if keep {
				if err := repair.KeepIdentity(dir, os.Getenv(testMachine)); err != nil {
					return err
				}
				return env.Done(map[string]any{"kept": true}, "Kept the identity for this machine. %s", local.SudoPath("Start it with: sudo cvlab install, or cvlab up without a service"))
			}
			kept, err := startAnew(cmd.Context(), env.IO, dir, yes, false)
			if err != nil {
				return err
			}
			if kept == "" {
				return env.Done(map[string]any{"reset": false}, "Nothing to reset: %s contains no cluster", dir)
			}
			return env.Done(map[string]any{"reset": true, "files": kept}, "Reset the machine's identity and moved its files to %s. Join a cluster with: cvlab join HOST", kept)
		},
	}
	c.Flags().BoolVar(&keep, "keep", false, "keep the identity, because this is the same machine with new hardware")
	c.Flags().BoolVar(&yes, "yes", false, "stop the runs of the current identity without asking")
	return c
}

// testMachine is the hidden setting that stands in for the marks of this machine in tests.
const testMachine = "CVLAB_TEST_MACHINE"

// startAnew lets the node of a directory forget who it is. Where something runs, the person is
// asked.
func startAnew(ctx context.Context, ios *term.IO, dir string, yes, former bool) (string, error) {
	o := repair.ResetOptions{DataDir: dir, Stop: yes, Former: former, Logger: slog.New(slog.NewTextHandler(ios.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))}
	kept, err := repair.ResetIdentity(ctx, o)
	if err == nil || yes || !term.IsTerminal(ios.Stdin) || !errors.Is(err, repair.ErrStillRuns) {
		return kept, err
	}
	if sure, _ := ios.Confirm(ctx, err.Error()+"\nStop them now?"); !sure {
		return "", err
	}
	o.Stop = true
	return repair.ResetIdentity(ctx, o)
}

func restoreCommand(env *cli.Env) *cobra.Command {
	o := repair.RestoreOptions{}
	c := &cobra.Command{
		Use:   "restore FILE",
		Short: "Restore a cluster from a backup after all machines are lost",
		Long: `Create a cluster from a file written by "cvlab admin backup", with this machine as its only member.
The data directory must not contain a cluster. Other machines join again as new members.

Runs that were active at the time of the backup wait until their machine is back, or
until you confirm that it is powered off: cvlab machine remove MACHINE --it-is-off`,
		Args: cli.ExactArgs(1, "backup file, or - for standard input"),
		RunE: func(_ *cobra.Command, args []string) error {
			s, err := config.Load()
			if err != nil {
				return err
			}
			o.DataDir, _ = env.DataDir(s)
			o.Name = cmp.Or(o.Name, os.Getenv("CVLAB_DEVICE_ID"), s.Node.Name)
			o.Logger = slog.New(slog.NewTextHandler(env.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
			in := env.Stdin
			if args[0] != "-" {
				f, err := os.Open(args[0])
				if err != nil {
					return exitcode.Usagef("Cannot read the backup: %w", err)
				}
				defer f.Close()
				in = f
			}
			r, err := repair.Restore(o, in)
			if errors.Is(err, recovery.ErrNotFresh) {
				return fmt.Errorf("%w\nChoose another directory with --data, or start the existing installation with: cvlab up", err)
			}
			if err != nil {
				return err
			}
			return restored(env.IO, r)
		},
	}
	c.Flags().StringVar(&o.Name, "name", "", "name of this machine (CVLAB_DEVICE_ID; default: the host name)")
	return c
}

func restored(ios *term.IO, r *recovery.Recovery) error {
	others := make([]string, 0, len(r.Peers))
	for _, n := range r.Peers {
		others = append(others, n.Name)
	}
	text := fmt.Sprintf("Restored cluster %s as of %s", r.Name, r.Time.Local().Format(time.DateTime))
	if len(others) > 0 {
		text += fmt.Sprintf("\nRejoin its machines with cvlab join HOST --as-new, or remove them with cvlab machine remove MACHINE --it-is-off (%s)", strings.Join(others, ", "))
	}
	for _, s := range r.LostSecrets() {
		text += "\n" + setAgain(s).String()
	}
	if err := ios.DoneLines(map[string]any{"cluster": r.Cluster, "name": r.Name, "epoch": r.Epoch, "time": r.Time, "machines": others, "lost_secrets": r.LostSecrets()}, text); err != nil {
		return err
	}
	ios.Hint("%s", local.SudoPath("Start cvlab: sudo cvlab install, or cvlab up without a service"))
	return nil
}

// setAgain says how a secret that was lost with its machines is replaced.
func setAgain(s fsm.SecretName) message.Message {
	switch {
	case s == fsm.MailPassword():
		return message.New("cluster.set_again_mail")
	case s == fsm.ClientSecret():
		return message.New("cluster.set_again_provider")
	case s.Project != "":
		return message.New("cluster.set_again_project", "secret", s.Name, "project", s.Project)
	}
	return message.New("cluster.set_again_user", "secret", s.Name, "user", s.User)
}
