package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func (p *program) logsCommand() *cobra.Command {
	var o client.LogOptions
	var follow, raw bool
	c := &cobra.Command{
		Use:   "logs ID",
		Short: "Show an experiment's output, from any machine",
		Long: `logs shows what an experiment has printed so far. With --follow it goes on until the experiment ends, also over new
attempts and over the death of the asked node, and ends with the experiment's own exit code.`,
		Args: exactly(1, "the number of one experiment"),
		RunE: numbered(func(cmd *cobra.Command, id uint64, args []string) error {
			if o.Attempt < 0 || o.Rank < 0 || o.Tail < 0 {
				return usage("--attempt, --rank and --tail cannot be below 0")
			}
			if !follow {
				return p.logs(cmd.Context(), id, o, raw)
			}
			c, err := p.connectAll(cmd.Context())
			if err != nil {
				return err
			}
			return p.follow(cmd.Context(), c, id, o, raw)
		}),
	}
	c.Flags().BoolVarP(&follow, "follow", "f", false, "go on until the experiment ends")
	c.Flags().IntVar(&o.Attempt, "attempt", 0, "only this attempt (default: the newest)")
	c.Flags().IntVar(&o.Rank, "rank", 0, "of several machines that run it together, the one with this rank")
	c.Flags().IntVarP(&o.Tail, "tail", "n", 0, "only the last so many lines")
	c.Flags().BoolVar(&raw, "raw", false, "also on a terminal, print control characters as they are")
	return c
}

func (p *program) logs(ctx context.Context, id uint64, o client.LogOptions, raw bool) error {
	c, err := p.connect()
	if err != nil {
		return err
	}
	body, err := c.Logs(ctx, id, o)
	if err != nil {
		return err
	}
	defer body.Close()
	out := p.output(raw)
	if _, err := io.Copy(out, body); err != nil {
		return fmt.Errorf("print the output: %w", err)
	}
	if err := out.flush(); err != nil {
		return err
	}
	if body.Incomplete {
		fmt.Fprintln(p.stderr, "cvlab: the last lines may be missing, because the machine that has them does not answer now; try again once it is back")
	}
	return nil
}

// follow prints output until the experiment ends, and ends with its exit code.
func (p *program) follow(ctx context.Context, c *client.Client, id uint64, o client.LogOptions, raw bool) error {
	out := p.output(raw)
	final, err := c.FollowLogs(ctx, id, o, func(piece client.LogPiece) error {
		if piece.Note != "" {
			fmt.Fprintf(p.stderr, "cvlab: %s\n", plain(piece.Note))
			return nil
		}
		if _, err := out.Write(piece.Data); err != nil {
			return fmt.Errorf("print the output: %w", err)
		}
		return nil
	})
	if err := errors.Join(err, out.flush()); err != nil {
		return err
	}
	return outcome(id, final)
}

// outcome gives the experiment's own exit code as ours.
func outcome(id uint64, f api.FinalStatus) error {
	if f.Status == fsm.Completed || f.Experiment.StoppedEarly {
		return nil
	}
	code := exitFailed
	if f.ExitCode != nil && *f.ExitCode > 0 && *f.ExitCode < 256 {
		code = *f.ExitCode
	}
	return &exitError{code: code, err: fmt.Errorf("experiment %d %s", id, plain(first(f.Sentence, string(f.Status))))}
}

// output is where a run's bytes go: as they are into a file or pipe, made harmless on a terminal.
type output struct {
	w    io.Writer
	safe *sanitizer
}

func (p *program) output(raw bool) *output {
	o := &output{w: p.stdout}
	if !raw && terminal(p.stdout) {
		o.safe = &sanitizer{}
	}
	return o
}

// Write prints a piece of output.
func (o *output) Write(b []byte) (int, error) {
	if o.safe == nil {
		return o.w.Write(b)
	}
	if _, err := o.w.Write(o.safe.clean(b)); err != nil {
		return 0, err
	}
	return len(b), nil
}

func (o *output) flush() error {
	if o.safe == nil {
		return nil
	}
	_, err := o.w.Write(o.safe.rest())
	return err
}

// followAll shows the output of what was submitted, of a sweep one after another, and ends with the first exit code that
// is not 0.
func (p *program) followAll(ctx context.Context, a api.Added) error {
	if p.json { // what was submitted is all of the JSON, and a parser's
		beside := *p
		beside.stdout = p.stderr
		p = &beside
	}
	defer func() {
		if ctx.Err() == nil {
			return
		}
		var all []uint64
		for _, e := range a.Experiments {
			all = append(all, e.ID)
		}
		which := ranges(all)
		fmt.Fprintf(p.stderr, "\nexperiment %s goes on; to end it: cvlab cancel %s\n", which, strings.ReplaceAll(which, ", ", " "))
	}()
	c, err := p.connectAll(ctx)
	if err != nil {
		return err
	}
	if len(a.Experiments) == 1 {
		return p.follow(ctx, c, a.Experiments[0].ID, client.LogOptions{}, false)
	}
	code, failed := 0, []uint64{}
	for _, e := range a.Experiments {
		fmt.Fprintf(p.stderr, "==> experiment %d: %s <==\n", e.ID, plain(name(e)))
		err := p.follow(ctx, c, e.ID, client.LogOptions{}, false)
		ended, ok := errors.AsType[*exitError](err)
		if err != nil && !ok {
			return err
		}
		if ok {
			fmt.Fprintf(p.stderr, "cvlab: %v\n", ended)
			failed = append(failed, e.ID)
			if code == 0 {
				code = ended.code
			}
		}
	}
	if len(failed) == 0 {
		return nil
	}
	return &exitError{code: code, err: fmt.Errorf("%d of %d did not complete: %s", len(failed), len(a.Experiments), ranges(failed))}
}
