package results

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
)

// runsWithFiles returns the selected runs. A selector skips those that have no files to read.
func runsWithFiles(ctx context.Context, env *cli.Env, s *cli.Selection, args []string) ([]uint64, error) {
	runs, err := s.Require(ctx, args)
	if err != nil || !runs.HasSelector() {
		return slices.Compact(slices.Sorted(slices.Values(runs.IDs))), err
	}
	c, err := env.Connect()
	if err != nil {
		return nil, err
	}
	list, err := runs.List(ctx, c)
	if err != nil {
		return nil, err
	}
	var ids []uint64
	for _, e := range list {
		if e.Attempt > 0 && e.FilesDeleted == nil && !e.Hidden {
			ids = append(ids, e.ID)
		}
	}
	if len(ids) == 0 {
		return nil, errors.New("no run with files matches\nList runs with: cvlab queue --all")
	}
	return ids, nil
}

// runOutcome is what --json prints for one of several runs.
type runOutcome struct {
	ID uint64 `json:"id"`
	// Result is what the command prints for that run alone.
	Result json.RawMessage `json:"result,omitempty"`
	Error  string          `json:"error,omitempty"`
}

// forEachRun calls do for each run, also after one has failed. With --json, it combines their
// output into one object.
func forEachRun(ctx context.Context, env *cli.Env, ids []uint64, do func(env *cli.Env, id uint64) error) error {
	var outcomes []runOutcome
	var failed []uint64
	for _, id := range ids {
		var printed bytes.Buffer
		one := *env
		if env.JSON {
			one.IO = &term.IO{Stdin: env.Stdin, Stdout: &printed, Stderr: env.Stderr, JSON: true}
		}
		err := do(&one, id)
		if err != nil && (ctx.Err() != nil || errors.Is(err, api.ErrUnreachable) || cli.ExitCode(err) == exitcode.Usage) {
			return err // the other runs would fail alike
		}
		outcome := runOutcome{ID: id, Result: printed.Bytes()}
		if err != nil {
			failed = append(failed, id)
			outcome.Error = err.Error()
			run := fmt.Sprintf("run %d", id)
			text := term.PlainLines(env.Explain(err))
			if !strings.HasPrefix(text, run+" ") {
				text = run + ": " + text
			}
			fmt.Fprintln(env.Stderr, "cvlab: "+text)
		}
		outcomes = append(outcomes, outcome)
	}
	if env.JSON {
		if err := env.PrintJSON(map[string]any{"experiments": outcomes}); err != nil {
			return err
		}
	}
	if len(failed) == 0 {
		return nil
	}
	err := fmt.Errorf("failed for %d of %s: %s", len(failed), term.Count(len(ids), "run"), display.Ranges(failed))
	if len(failed) < len(ids) {
		return &exitcode.Error{Code: exitcode.Partial, Err: err}
	}
	return err
}
