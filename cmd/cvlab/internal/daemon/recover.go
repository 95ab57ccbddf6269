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

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/repair"
)

func recoverCommand(env *cli.Env) *cobra.Command {
	o := repair.RecoverOptions{}
	c := &cobra.Command{
		Use:   "recover",
		Short: "Go on from this machine's files when the majority of a cluster is lost for good",
		Long: `recover lets the cluster go on from what this stopped node has, when most of the machines that vote are lost for good. It says how
far this node's log reaches, what may be lost, and what the other members answer, and then asks; without a terminal it changes nothing
unless --yes is given. It is refused while another member has a leader or a longer log.

Members that answer go on in the recovered cluster by themselves, with what runs on them, as soon as this node is started. So do those that are
switched on later. One that has taken changes meanwhile which are missing here stops, and says what to run.`,
		Args: cli.ExactArgs(0, "no argument"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := config.Load()
			if err != nil {
				return err
			}
			o.DataDir, _ = env.DataDir(s)
			o.Logger = slog.New(slog.NewTextHandler(env.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
			r, err := recoverOnce(cmd.Context(), env.IO, o)
			if err == nil && r.Kept == "" && len(r.Against) == 0 && !o.Carry && !env.JSON {
				if o.Carry, err = env.Confirm(cmd.Context(), "Recover the cluster here?"); o.Carry {
					r, err = recoverOnce(cmd.Context(), env.IO, o)
				}
			}
			switch {
			case err != nil:
				return err
			case len(r.Against) > 0:
				return &exitcode.Error{Code: exitcode.Failed}
			case r.Kept == "" && !o.Carry:
				fmt.Fprintln(env.Stderr, "nothing was changed; to recover the cluster here: cvlab recover --yes")
			default:
				env.Hint("start the node: cvlab up")
			}
			return nil
		},
	}
	c.Flags().BoolVar(&o.Carry, "yes", false, "do it; the files of before are kept")
	c.Flags().StringVar(&o.Name, "name", "", "what this machine is called, if its key was lost too (default: the host name)")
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
	fmt.Fprintf(ios.Stdout, "cluster   %s (%s), epoch %d after the recovery\n", term.Plain(r.Name), r.Cluster, r.Epoch)
	fmt.Fprintf(ios.Stdout, "this node reaches entry %d of term %d, of %s\n", r.Last, r.Term, r.Time.Local().Format(time.DateTime))
	for _, x := range r.Lost {
		fmt.Fprintf(ios.Stdout, "lost      %s\n", term.Plain(x))
	}
	for _, s := range r.LostSecrets() {
		fmt.Fprintf(ios.Stdout, "lost      %s\n", term.Plain(setAgain(s).String()))
	}
	away := false
	for _, peer := range r.Peers {
		says := fmt.Sprintf("reaches entry %d of term %d", peer.Last, peer.Term)
		switch {
		case peer.Err != nil:
			away = true
			says = fmt.Sprintf("does not answer (%v); if its disk is whole, start it first", peer.Err)
		case len(r.Against) == 0:
			says += ", and goes on in the recovered cluster"
			if peer.Running > 0 {
				says += fmt.Sprintf(" with %s", term.Count(peer.Running, "experiment"))
			}
		}
		fmt.Fprintf(ios.Stdout, "member    %s %s\n", term.Plain(peer.Name), term.Plain(says))
	}
	if len(r.Against) == 0 && len(r.Peers) > 0 && !slices.ContainsFunc(r.Peers, cluster.PeerState.Kept) {
		fmt.Fprintln(ios.Stdout, "no other machine answers: make sure that they are off, and that it is not this one that is cut off. Those that work on without it would have to stop")
	}
	if away {
		fmt.Fprintf(ios.Stdout, "may be lost: whatever was acknowledged by machines that do not answer, after %s; entries that were on their way then count as acknowledged\n",
			r.Time.Local().Format(time.DateTime))
	}
	for _, x := range r.Against {
		fmt.Fprintf(ios.Stdout, "refused   %s\n", term.Plain(x))
	}
	if r.Kept != "" {
		fmt.Fprintf(ios.Stdout, "recovered; the files of before are in %s\n", term.Plain(r.Kept))
		if len(r.Peers) > 0 {
			fmt.Fprintln(ios.Stdout, "the other machines go on here by themselves when they meet this one; one that has changes which are missing here stops, and says so")
		}
	}
}

func resetIdentityCommand(env *cli.Env) *cobra.Command {
	var keep, yes bool
	c := &cobra.Command{
		Use:   "reset-identity",
		Short: "Give a copied disk an identity of its own, or keep it after a change of hardware",
		Args:  cli.ExactArgs(0, "no argument"),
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
				return env.Done(map[string]any{"kept": true}, "the node keeps its identity, on this machine; start it with: cvlab up")
			}
			kept, err := startAnew(cmd.Context(), env.IO, dir, yes, false)
			if err != nil {
				return err
			}
			if kept == "" {
				return env.Done(map[string]any{"reset": false}, "%s holds no cluster; there is nothing to forget", dir)
			}
			return env.Done(map[string]any{"reset": true, "files": kept}, "the node has forgotten who it was (its files are in %s); join a cluster with: cvlab join HOST", kept)
		},
	}
	c.Flags().BoolVar(&keep, "keep", false, "the machine is the same with new hardware: keep the identity")
	c.Flags().BoolVar(&yes, "yes", false, "stop what runs here under the present identity")
	return c
}

// testMachine is the hidden setting that stands in for the marks of this machine in tests.
const testMachine = "CVLAB_TEST_MACHINE"

// startAnew lets the node of a directory forget who it is. Where something runs, the person is asked.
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
		Short: "Make the cluster of a backup on this machine, when all others are lost",
		Long: `restore makes a cluster out of a file of cvlab backup, with this machine as its only member so far. Its data directory must
not hold a cluster yet. Other machines join again as new ones. Experiments that ran when the backup was made wait until their
machine is back, or until somebody says that it is off: cvlab remove NODE --it-is-off.`,
		Args: cli.ExactArgs(1, "one file of cvlab backup, or - for a pipe"),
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
					return exitcode.Usagef("read the backup: %w", err)
				}
				defer f.Close()
				in = f
			}
			r, err := repair.Restore(o, in)
			if errors.Is(err, cluster.ErrNotFresh) {
				return fmt.Errorf("%w; choose a new one with --data, or go on from what is there with: cvlab up", err)
			}
			if err != nil {
				return err
			}
			return restored(env.IO, r)
		},
	}
	c.Flags().StringVar(&o.Name, "name", "", "what people call this machine (CVLAB_DEVICE_ID; default: the host name)")
	return c
}

func restored(ios *term.IO, r *cluster.Recovery) error {
	others := make([]string, 0, len(r.Peers))
	for _, n := range r.Peers {
		others = append(others, n.Name)
	}
	text := fmt.Sprintf("cluster %s is here as it was at %s", r.Name, r.Time.Local().Format(time.DateTime))
	if len(others) > 0 {
		text += "\nits machines join again with: cvlab join HOST --as-new, or are forgotten with: cvlab remove NODE --it-is-off (" + strings.Join(others, ", ") + ")"
	}
	for _, s := range r.LostSecrets() {
		text += "\n" + setAgain(s).String()
	}
	if err := ios.DoneLines(map[string]any{"cluster": r.Cluster, "name": r.Name, "epoch": r.Epoch, "time": r.Time, "machines": others, "lost_secrets": r.LostSecrets()}, text); err != nil {
		return err
	}
	ios.Hint("start the node: cvlab up")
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
