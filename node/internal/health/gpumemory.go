package health

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/gpu"
	"github.com/deveronica/cvlab/node/worker"
)

// GPUMemory follows how much GPU memory each attempt of this machine uses, and holds those that share a GPU to their shares.
type GPUMemory struct {
	State   *fsm.State
	Monitor *gpu.Monitor
	Owners  func() Owners
	// Kill gives no grace: the neighbour may need the memory at its next step.
	Kill   func(ctx context.Context, token, why string) error
	Logger *slog.Logger

	killed []fsm.Token // and not yet ended; only Run looks at them

	mu     sync.Mutex
	peaks  map[fsm.Token]uint64
	shared map[string]GPUUse // of the GPUs that are given out in shares, by UUID
}

// Run looks at each measurement as soon as it is taken, while its processes still exist, until ctx ends.
func (m *GPUMemory) Run(ctx context.Context) error {
	for {
		measured := m.Monitor.Measured()
		m.look(ctx, m.Monitor.Reading())
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-measured:
		}
	}
}

func (m *GPUMemory) look(ctx context.Context, r gpu.Reading) {
	v, running := m.State.View(), m.Owners()
	ended := func(token fsm.Token) bool {
		a := v.Attempt(token)
		return a == nil || !a.Open()
	}
	m.killed = slices.DeleteFunc(m.killed, ended)
	shared := map[string]GPUUse{}
	for _, g := range r.GPUs {
		holders := v.Holders(g.UUID)
		if g.State != gpu.OK || len(holders) == 0 { // a GPU that does not answer shows old values
			continue
		}
		u := useOf(g, holders, running.of)
		m.notePeaks(u, running) // first, so that the report of a killed attempt has the figure
		if holders[0].Share > 0 {
			shared[g.UUID] = u
			m.enforce(ctx, u, holders)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.shared = shared
	maps.DeleteFunc(m.peaks, func(token fsm.Token, _ uint64) bool { return ended(token) })
}

func (m *GPUMemory) notePeaks(u GPUUse, running Owners) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.peaks == nil {
		m.peaks = map[fsm.Token]uint64{}
	}
	for token, used := range u.bytes {
		if _, runs := running[token]; runs {
			m.peaks[token] = max(m.peaks[token], used)
		}
	}
}

// enforce kills the holders of a GPU that have outgrown their shares. What fails is tried again at the next measurement.
func (m *GPUMemory) enforce(ctx context.Context, u GPUUse, holders []*fsm.Attempt) {
	staying := slices.DeleteFunc(holders, func(a *fsm.Attempt) bool { return slices.Contains(m.killed, a.Token) })
	for _, a := range u.outgrown(staying) {
		if err := m.Kill(ctx, a.Token.String(), worker.Outgrown(u.bytes[a.Token], a.Share).Encode()); err != nil {
			m.Logger.WarnContext(ctx, "could not stop an attempt that exceeds its share of a GPU", "token", a.Token.String(), "error", err)
			continue
		}
		m.killed = append(m.killed, a.Token)
	}
}

// Peak is the most that an attempt has had of one GPU since this node started, 0 if that is not known.
func (m *GPUMemory) Peak(token fsm.Token) uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.peaks[token]
}

// Use is who has the memory of a GPU that is given out in shares; it is empty for any other.
func (m *GPUMemory) Use(uuid string) GPUUse {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.shared[uuid]
}

// SeenBy gives the newest reading, with an attempt's own memory in place of that of a GPU which it shares.
func (m *GPUMemory) SeenBy(a *fsm.Attempt) gpu.Reading {
	r := m.Monitor.Reading()
	for i, g := range r.GPUs {
		if a.Share > 0 && slices.Contains(a.GPUs, g.UUID) {
			r.GPUs[i].MemoryUsed = m.Use(g.UUID).bytes[a.Token]
		}
	}
	return r
}
