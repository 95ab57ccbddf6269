package queue

import (
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/submit"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// retryCurrent is retry with the user's current code and environment.
func retryCurrent(env *cli.Env, cmd *cobra.Command, r api.BulkRequest, numbers []string, s selection) error {
	if err := s.addTo(env, cmd, &r, numbers); err != nil {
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
	ids, err := retriable(cmd.Context(), c, r)
	if err != nil {
		return err
	}
	return submit.RetryCurrent(cmd.Context(), env, c, ids, q)
}

// retriable returns the experiments of r, which must be failed or cancelled. A filter selects only
// the caller's own.
func retriable(ctx context.Context, c *client.Client, r api.BulkRequest) (ids []uint64, _ error) {
	ended := []fsm.Status{fsm.Failed, fsm.Cancelled}
	for _, id := range r.IDs {
		d, err := c.Get(ctx, id)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(ended, d.Status) {
			return nil, exitcode.Usagef("Run %d is %s, not failed or cancelled. To run it again: cvlab rerun %[1]d --current", id, d.Status)
		}
	}
	if r.Select == nil {
		return r.IDs, nil
	}
	me, err := c.Me(ctx)
	if err != nil {
		return nil, err
	}
	query := api.QueueQuery{User: me.User, Project: r.Select.Project, Sweep: r.Select.Sweep, Status: ended}
	for more := true; more; more = query.Cursor != "" {
		page, err := c.Queue(ctx, query)
		if err != nil {
			return nil, err
		}
		for _, e := range page.Experiments {
			if len(r.Select.Status) == 0 || slices.Contains(r.Select.Status, e.Status) {
				ids = append(ids, e.ID)
			}
		}
		query.Cursor = page.Next
	}
	if len(ids) == 0 {
		return nil, errors.New("none of your failed or cancelled runs match")
	}
	slices.Sort(ids)
	return ids, nil
}
