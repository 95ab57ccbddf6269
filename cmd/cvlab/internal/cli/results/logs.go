package results

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func logsCommand(env *cli.Env) *cobra.Command {
	var o client.LogOptions
	var follow, raw, timestamps bool
	c := &cobra.Command{
		Use:   "logs ID",
		Short: "Show a run's output",
		Long: `Show a run's output so far. With --follow, stream it until the run finishes and
exit with the run's exit code. Streaming continues across attempts and machine failures. On a
terminal, the ID defaults to your newest run.

The output of a run that was paused includes the attempts before its pauses.

If the output is empty because a training prints to one file, as with "> train.log", a terminal
shows that file. Otherwise such files are named, and --file shows one.`,
		Args: cli.ExactArgs(1, "run ID"),
		RunE: env.WithID(func(cmd *cobra.Command, id uint64, args []string) error {
			if o.Attempt < 0 || o.Rank < 0 || o.Tail < 0 {
				return exitcode.Usagef("--attempt, --rank and --tail must not be negative")
			}
			if timestamps && o.File != "" {
				return exitcode.Usagef("A file has no timestamps. Remove --timestamps or --file")
			}
			if !follow {
				return logs(cmd.Context(), env, id, o, raw, timestamps)
			}
			c, err := env.ConnectAll(cmd.Context())
			if err != nil {
				return err
			}
			return followLogs(cmd.Context(), env.IO, c, id, o, raw, timestamps)
		}),
	}
	c.Flags().BoolVarP(&follow, "follow", "f", false, "stream output until the run finishes")
	c.Flags().IntVar(&o.Attempt, "attempt", 0, "attempt number (default: the latest)")
	c.Flags().StringVar(&o.File, "file", "", "show this file that a training prints to, instead of the output")
	c.Flags().IntVar(&o.Rank, "rank", 0, "rank of the machine in a multi-machine run")
	c.Flags().IntVarP(&o.Tail, "tail", "n", 0, "show only this many lines from the end")
	c.Flags().BoolVarP(&timestamps, "timestamps", "t", false, "show the time at which each line was written")
	c.Flags().BoolVar(&raw, "raw", false, "do not escape control characters on a terminal")
	return env.DefaultToLatest(c)
}

func logs(ctx context.Context, env *cli.Env, id uint64, o client.LogOptions, raw, timestamps bool) error {
	c, err := env.Connect()
	if err != nil {
		return err
	}
	body, err := c.Logs(ctx, id, o)
	if err != nil {
		return err
	}
	defer body.Close()
	out := env.Output(raw)
	lines := newLogWriter(ctx, c, id, o.Rank, timestamps, out, env.Stderr)
	if err := printPaused(ctx, c, id, body.Attempt, o, lines, env.Stderr); err != nil {
		return err
	}
	lines.seek(body.Attempt, body.From)
	if _, err := io.Copy(lines, body); err != nil {
		return fmt.Errorf("print the output: %w", err)
	}
	if err := out.Flush(); err != nil {
		return err
	}
	if body.Incomplete {
		fmt.Fprintln(env.Stderr, "cvlab: the last lines may be missing because the machine that stores them is offline; retry when it is back online")
	}
	files := logFiles{ios: env.IO, client: c, id: id, options: o}
	if file, show := files.announce(ctx); show {
		return logs(ctx, env, id, file, raw, false)
	}
	return nil
}

// Follow prints an experiment's output until it finishes, and returns an error with its exit code
// unless it succeeded.
func Follow(ctx context.Context, ios *term.IO, c *client.Client, id uint64, o client.LogOptions, raw bool) error {
	return followLogs(ctx, ios, c, id, o, raw, false)
}

func followLogs(ctx context.Context, ios *term.IO, c *client.Client, id uint64, o client.LogOptions, raw, timestamps bool) error {
	var final api.FinalStatus
	whole := ctx // the group's context ends with its Wait
	group, ctx := errgroup.WithContext(ctx)
	streaming, stop := context.WithCancel(ctx)
	defer stop()
	group.Go(func() (err error) {
		if final, err = streamLog(ctx, ios, c, id, o, raw, timestamps); err == nil {
			stop()
		}
		return err
	})
	files := logFiles{ios: ios, client: c, id: id, options: o}
	for ended := false; !ended; {
		ended = backoff.Sleep(streaming, logFilesInterval) != nil
		if file, show := files.announce(ctx); show {
			group.Go(func() error {
				// The exit code stays that of the run.
				if _, err := streamLog(ctx, ios, c, id, file, raw, false); err != nil && ctx.Err() == nil {
					fmt.Fprintf(ios.Stderr, "cvlab: %s\n", term.Plain(err.Error()))
				}
				return nil
			})
		}
	}
	if err := group.Wait(); err != nil {
		return err
	}
	if w := final.Experiment.Conditions.Find(api.ConditionWarning).Message; w != "" {
		fmt.Fprintf(ios.Stderr, "cvlab: %s\n", term.Plain(w))
	}
	if c := awaitPutBack(whole, c, final.Experiment).Find(api.ConditionNotPutBack); c.Type != "" {
		fmt.Fprintf(ios.Stderr, "cvlab: %s\n", term.PlainLines(strings.TrimSpace(c.Message+"\n"+c.Remedy)))
	}
	if final.Status == fsm.Failed {
		advise(whole, ios, c, id)
	}
	return outcome(id, final)
}

// awaitPutBack returns a run's conditions once the user's next command would find what it wrote into
// her data.
func awaitPutBack(ctx context.Context, c *client.Client, e api.Experiment) api.Conditions {
	for pause := 20 * time.Millisecond; e.Conditions.Has(api.ConditionPuttingBack) && backoff.Sleep(ctx, pause) == nil; pause = min(2*pause, time.Second) {
		if now, err := c.Get(ctx, e.ID); err == nil {
			e = now.Experiment
		}
	}
	return e.Conditions
}

// advise prints the remedy for a run's failure, or else how to run a fix.
func advise(ctx context.Context, ios *term.IO, c *client.Client, id uint64) {
	why, _ := c.Why(ctx, id) // the failure is reported without it
	if why.Status != fsm.Failed || len(why.Hints) == 0 {
		ios.Hint("Run it with your fix: cvlab rerun %d --current", id)
		return
	}
	fmt.Fprintf(ios.Stderr, "\n%s\n", strings.Join(term.WrapAdvice(term.Plain(why.Hints[0]), term.Width(ios.Stderr)), "\n"))
}

// streamLog prints the output or a file until its run or attempt ends.
func streamLog(ctx context.Context, ios *term.IO, c *client.Client, id uint64, o client.LogOptions, raw, timestamps bool) (api.FinalStatus, error) {
	out := ios.Output(raw)
	lines := newLogWriter(ctx, c, id, o.Rank, timestamps, out, ios.Stderr)
	begun := false
	final, err := c.FollowLogs(ctx, id, o, func(piece client.LogPiece) error {
		if !begun {
			begun = true
			if err := printPaused(ctx, c, id, piece.Attempt, o, lines, ios.Stderr); err != nil {
				return err
			}
		}
		if piece.Note != "" {
			fmt.Fprintf(ios.Stderr, "cvlab: %s\n", term.Plain(piece.Note))
			return nil
		}
		lines.seek(piece.Attempt, piece.From)
		if _, err := lines.Write(piece.Data); err != nil {
			return fmt.Errorf("print the output: %w", err)
		}
		return nil
	})
	return final, errors.Join(err, out.Flush())
}

// outcome converts the experiment's final status to an error that makes cvlab exit with the same
// code.
func outcome(id uint64, f api.FinalStatus) error {
	if f.Status == fsm.Completed || f.Experiment.StoppedEarly {
		return nil
	}
	code := exitcode.Failed
	if f.ExitCode != nil && *f.ExitCode > 0 && *f.ExitCode < 256 {
		code = *f.ExitCode
	}
	return &exitcode.Error{Code: code, Err: fmt.Errorf("run %d %s", id, term.Plain(cmp.Or(f.Sentence, string(f.Status))))}
}
