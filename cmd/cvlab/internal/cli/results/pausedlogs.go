package results

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// pausedBefore returns the numbers of the paused attempts that lead up to attempt number, oldest
// first. Attempts that never started do not interrupt the sequence.
func pausedBefore(attempts []api.Attempt, number int) (paused []int) {
	for _, a := range attempts {
		switch {
		case a.Number >= number || a.StartedAt == nil:
		case a.Class == fsm.ClassPaused:
			paused = append(paused, a.Number)
		default:
			paused = nil
		}
	}
	return paused
}

// printPaused prints the output of the paused attempts that attempt number continues, so that a
// paused run reads as one. With o.Tail, it prints only the lines that the attempt itself lacks.
// Output that is unavailable is reported and skipped.
func printPaused(ctx context.Context, c *client.Client, id uint64, number int, o client.LogOptions, out *logWriter, notes io.Writer) error {
	if o.Attempt > 0 || o.File != "" || number <= 1 {
		return nil
	}
	d, err := c.Get(ctx, id)
	if err != nil {
		fmt.Fprintf(notes, "cvlab: showing only the latest attempt: %s\n", term.Plain(err.Error()))
		return nil
	}
	paused := pausedBefore(d.Attempts, number)
	if len(paused) == 0 {
		return nil
	}
	queries := make([]client.LogOptions, len(paused))
	for i, n := range paused {
		queries[i] = client.LogOptions{Attempt: n, Rank: o.Rank}
	}
	if o.Tail > 0 {
		queries = lastLines(ctx, c, id, queries, client.LogOptions{Attempt: number, Rank: o.Rank, Tail: o.Tail})
	}
	for _, q := range queries {
		lines := &lineCounter{Writer: out}
		switch err := copyOutput(ctx, c, id, q, lines); {
		case ctx.Err() != nil || lines.err != nil:
			return fmt.Errorf("print the output: %w", errors.Join(ctx.Err(), lines.err))
		case err != nil:
			fmt.Fprintf(notes, "cvlab: the output of attempt %d, before a pause, is missing: %s\n", q.Attempt, term.Plain(err.Error()))
		}
		if lines.open {
			if _, err := io.WriteString(out, "\n"); err != nil {
				return fmt.Errorf("print the output: %w", err)
			}
		}
	}
	return nil
}

// lastLines limits the earlier queries to the part of newest.Tail that newest does not fill.
func lastLines(ctx context.Context, c *client.Client, id uint64, earlier []client.LogOptions, newest client.LogOptions) []client.LogOptions {
	q := newest
	for i := len(earlier) - 1; i >= 0; i-- {
		lines := &lineCounter{Writer: io.Discard}
		_ = copyOutput(ctx, c, id, q, lines) // printing it reports the error
		earlier[i].Tail = q.Tail - lines.count()
		if earlier[i].Tail <= 0 {
			return earlier[i+1:]
		}
		q = earlier[i]
	}
	return earlier
}

func copyOutput(ctx context.Context, c *client.Client, id uint64, o client.LogOptions, to *lineCounter) error {
	body, err := c.Logs(ctx, id, o)
	if err != nil {
		return err
	}
	defer body.Close()
	if w, ok := to.Writer.(*logWriter); ok {
		w.seek(body.Attempt, body.From)
	}
	_, err = io.Copy(to, body)
	return err
}

// lineCounter counts the lines that pass through it.
type lineCounter struct {
	io.Writer
	ended int
	open  bool  // the last line has no end
	err   error // of Writer
}

// Write implements io.Writer.
func (l *lineCounter) Write(p []byte) (n int, err error) {
	if len(p) > 0 {
		l.ended += bytes.Count(p, []byte("\n"))
		l.open = p[len(p)-1] != '\n'
	}
	n, l.err = l.Writer.Write(p)
	return n, l.err
}

func (l *lineCounter) count() int {
	if l.open {
		return l.ended + 1
	}
	return l.ended
}
