package queue

import (
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/submit"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// retryCurrent is retry with the user's current code and environment.
func retryCurrent(env *cli.Env, cmd *cobra.Command, r api.BulkRequest, args []string, s *cli.Selection) error {
	runs, err := s.Require(cmd.Context(), args)
	if err != nil {
		return err
	}
	q := api.AddRequest{
		Resume: r.Resume, OnResume: r.OnResume, Device: r.Device,
		GPUs: r.GPUs, GPUMemory: r.GPUMemory, CPUs: r.CPUs, Memory: r.Memory, Nodes: r.Nodes,
	}
	if r.TimeLimit != nil && *r.TimeLimit == 0 {
		return exitcode.Usagef("--current keeps the time limit. To remove it afterwards: cvlab time-limit ID none")
	}
	if r.TimeLimit != nil {
		q.TimeLimit = *r.TimeLimit
	}
	if r.Where != nil {
		q.Where = *r.Where
	}
	if r.Datasets != nil {
		q.Datasets = *r.Datasets
	}
	c, err := env.Connect()
	if err != nil {
		return err
	}
	ids, err := retriable(cmd.Context(), c, runs)
	if err != nil {
		return err
	}
	return submit.RetryCurrent(cmd.Context(), env, c, ids, q)
}

// retriable returns the selected runs, which must be failed or cancelled. A selector without --user
// selects only the caller's own.
func retriable(ctx context.Context, c *client.Client, runs cli.Runs) (ids []uint64, _ error) {
	if !runs.HasSelector() {
		for _, id := range runs.IDs {
			d, err := c.Get(ctx, id)
			if err != nil {
				return nil, err
			}
			if !slices.Contains(retriableStatuses(), d.Status) {
				return nil, exitcode.Usagef("Run %d is %s, not failed or cancelled. To run it again: cvlab rerun %[1]d --current", id, d.Status)
			}
		}
		return runs.IDs, nil
	}
	if runs.User == "" {
		me, err := c.Me(ctx)
		if err != nil {
			return nil, err
		}
		runs.User = me.User
	}
	list, err := runs.Among(retriableStatuses()...).List(ctx, c)
	if err != nil {
		return nil, err
	}
	for _, e := range list {
		if slices.Contains(retriableStatuses(), e.Status) {
			ids = append(ids, e.ID)
		}
	}
	if len(ids) == 0 {
		return nil, errors.New("none of your failed or cancelled runs match")
	}
	return ids, nil
}
