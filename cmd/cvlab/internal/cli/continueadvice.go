package cli

import (
	"context"
	"fmt"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// Peek returns the run that a word names, or nil if there is none or it cannot be read. It serves
// to improve the message of a command that has already failed.
func (env *Env) Peek(ctx context.Context, word string) *api.Experiment {
	id, err := env.ExperimentID(ctx, word)
	if err != nil {
		return nil
	}
	c, err := env.Connect()
	if err != nil {
		return nil
	}
	d, err := c.Get(ctx, id)
	if err != nil {
		return nil
	}
	return &d.Experiment
}

// ContinueCommand returns the command that continues a run with some settings.
func ContinueCommand(run string, sets ...string) string {
	words := []string{"cvlab", "rerun", run, "--continue"}
	for _, set := range sets {
		words = append(words, "--set", set)
	}
	return term.Plain(term.ShellLine(words))
}

// RetrySweepAdvice names the command that repeats the failed runs of a sweep.
func RetrySweepAdvice(sweep string) string {
	return "To repeat a sweep's failed runs, with --current for your fix: cvlab retry --sweep " + sweep
}

// ContinueAdvice says how a run goes on from its present status.
func ContinueAdvice(e *api.Experiment) string {
	more := "To train for more epochs: " + ContinueCommand(term.ID(e.ID), "epochs=200")
	switch e.Status {
	case fsm.Completed:
		return more
	case fsm.Failed, fsm.Cancelled:
		return fmt.Sprintf("To resume it: cvlab retry %d\n%s", e.ID, more)
	case fsm.Held:
		return fmt.Sprintf("To return it to the queue: cvlab release %d", e.ID)
	}
	return fmt.Sprintf("It goes on by itself. To see its status: cvlab why %d", e.ID)
}
