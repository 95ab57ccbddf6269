package main

import (
	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/bench/internal/sim"
	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
)

// simCommand replays traces through the planner. It starts no nodes.
func (b *bench) simCommand() *cobra.Command {
	var config sim.Config
	c := b.part("sim", "Simulate wait times under the real planner, compared with first come, first served and EASY backfill", nil)
	c.RunE = func(c *cobra.Command, _ []string) error {
		if err := config.Prepare(); err != nil {
			return lab.Usagef("%v", err)
		}
		if b.JSON {
			return config.Run(c.Context(), b.Stderr, b.Stdout)
		}
		return config.Run(c.Context(), b.Stdout, nil)
	}
	config.AddFlags(c.Flags())
	return c
}
