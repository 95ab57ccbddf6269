package node

import (
	"context"
	"log/slog"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/gpu"
)

// announcer keeps this node's entry in the registry equal to what the machine is.
type announcer struct {
	// announce writes the entry if it differs.
	announce func(ctx context.Context) error
	// changed gives a channel that is closed when the inventory changes.
	changed func() <-chan struct{}
	// kit is filled when there is something new to say of the kit.
	kit    <-chan struct{}
	logger *slog.Logger
}

// announceEvery is how often the entry is compared although nothing has changed here: a new state version may take more.
const announceEvery = time.Minute

// Run announces whenever the inventory has changed, until ctx ends. The cluster member itself does so after every start.
func (a *announcer) Run(ctx context.Context) error {
	tick := time.NewTicker(announceEvery)
	defer tick.Stop()
	for {
		changed := a.changed()
		var again <-chan time.Time
		if err := a.announce(ctx); err != nil && ctx.Err() == nil {
			a.logger.DebugContext(ctx, "could not announce the inventory; retrying", "error", err)
			again = time.After(time.Second)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		case <-a.kit:
		case <-again:
		case <-tick.C:
		}
	}
}

// inventory is what the registry knows of the GPUs.
func inventory(r gpu.Reading) []fsm.GPU {
	var gpus []fsm.GPU
	for _, g := range r.GPUs {
		gpus = append(gpus, fsm.GPU{UUID: g.UUID, Index: g.Index, Name: g.Name, Memory: g.MemoryTotal, Capability: g.Capability})
	}
	return gpus
}
