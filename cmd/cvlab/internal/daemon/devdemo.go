//go:build linux

package daemon

import (
	"context"
	"fmt"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// demoJob is one submission of the demo.
type demoJob struct {
	user   string // "" for the user who started the demo
	gpus   int
	limit  time.Duration
	config string
}

// demoJobs keep six GPUs busy for about seven minutes. The first user's sweep runs two at a time,
// so that Home has both running and pending experiments for most of that time. The epochs are
// slowed down, and an epoch computes for only a few milliseconds.
func demoJobs() []demoJob {
	return []demoJob{
		{"", 1, time.Minute, `project: digits-debug
run_name: failing_run
fail_at_epoch: 13
epochs: 20
epoch_seconds: 0.5
`},
		{"", 1, 10 * time.Minute, `project: digits-long
run_name: mlp_h{{hidden}}
hidden: 64
lr: 0.0001
epochs: 100
epoch_seconds: 4
`},
		{"", 1, 3 * time.Minute, `project: digits-width
run_name: width_{{hidden}}_lr{{lr}}
hidden: [8, 16, 32, 64]
lr: [0.0005, 0.002]
epochs: 25
epoch_seconds: 3
cvlab:
  max_parallel: 2
`},
		{"demo-search", 1, 2 * time.Minute, `project: digits-search
run_name: trial
optimizer: [adam, sgd]
epochs: 20
epoch_seconds: 2
cvlab:
  max_parallel: 2
  search:
    trials: 24
    metric: accuracy
    stop: halving
    ranges:
      lr: {min: 0.0003, max: 0.1, log: true}
      hidden: {min: 16, max: 64, log: true}
`},
		{"demo-seeds", 1, 3 * time.Minute, `project: digits-seeds
run_name: seeds_{{optimizer}}_{{seed}}
optimizer: [adam, sgd]
seed: [1, 2, 3]
epochs: 25
epoch_seconds: 3
`},
		{"demo-multi-gpu", 2, 3 * time.Minute, `project: digits-large-batch
run_name: batch{{batch_size}}
batch_size: 128
epochs: 30
epoch_seconds: 3
`},
	}
}

// request returns the job's submission for nodes that have the given number of GPUs.
func (j demoJob) request(gpus int) api.AddRequest {
	return api.AddRequest{
		Config: j.config, Set: []string{"cvlab.command=cvlab example --config config.yaml"},
		GPUs: new(min(j.gpus, gpus)), TimeLimit: api.Duration(j.limit),
		Priority: "low", // so that what the user submits gets the next free GPU
		// With the shortest lease, the runs of a killed node resume while the demo lasts. They are
		// killed rather than frozen, so that none remains if "cvlab dev" itself is killed.
		Lease: "1m", OnContactLoss: "kill",
	}
}

// submitDemo creates the demo accounts and submits the jobs. c belongs to the user who started the
// demo.
func (d *devCluster) submitDemo(ctx context.Context, c *client.Client) error {
	for _, job := range demoJobs() {
		owner := c
		if job.user != "" {
			token, err := c.CreateToken(ctx, api.TokenRequest{Kind: fsm.AccessUser, User: job.user, Role: fsm.Member})
			if err != nil {
				return fmt.Errorf("create the account %s: %w", job.user, err)
			}
			if owner, err = d.connect(ctx, token.Token); err != nil {
				return err
			}
		}
		if _, err := owner.Add(ctx, job.request(d.gpus)); err != nil {
			return fmt.Errorf("submit the demo's runs: %w", err)
		}
	}
	return nil
}
