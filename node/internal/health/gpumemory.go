package health

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/gpu"
	"github.com/deveronica/cvlab/node/worker"
)

// GPUMemory tracks the GPU memory use of each attempt on this machine, and enforces the shares of
// attempts that share a GPU.
type GPUMemory struct {
	State   *fsm.State
	Monitor *gpu.Monitor
	Owners  func() Owners
	// Kill has no grace period, because another attempt on the GPU may need the memory for its next
	// step.
	Kill   func(ctx context.Context, token, why string) error
	Logger *slog.Logger

	killed []fsm.Token // killed but not yet ended; used only by Run

	mu      sync.Mutex
	peaks   map[fsm.Token]uint64
	shared  map[string]GPUUse    // GPUs allocated in shares, by UUID
	unified map[fsm.Token]uint64 // memory on GPUs that use the host's
}

// Run handles each measurement as soon as it is taken, while its processes still exist. It runs
// until ctx is done.
func (m *GPUMemory) Run(ctx context.Context) error {
	for {
		measured := m.Monitor.Measured()
		m.look(ctx, m.Monitor.Reading())
		if err := chans.Wait(ctx, measured); err != nil {
			return err
		}
	}
}

func (m *GPUMemory) look(ctx context.Context, r gpu.Reading) {
	v := m.State.View()
	running := m.Owners()
	ended := func(token fsm.Token) bool {
		a := v.Attempt(token)
		return a == nil || !a.Open()
	}
	m.killed = slices.DeleteFunc(m.killed, ended)
	shared := map[string]GPUUse{}
	unified := map[fsm.Token]uint64{}
	for _, g := range r.GPUs {
		holders := v.Holders(g.UUID)
		if g.State != gpu.OK || len(holders) == 0 { // an unresponsive GPU shows stale values
			continue
		}
		u := useOf(g, holders, running.of)
		m.notePeaks(u, running) // first, so a killed attempt reports its peak
		if g.SharedMemory {
			for token, used := range u.bytes {
				unified[token] += used
			}
		}
		if holders[0].Share > 0 {
			shared[g.UUID] = u
			m.enforce(ctx, u, holders)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.shared = shared
	m.unified = unified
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

// enforce kills the holders of a GPU that exceed their shares. A failed kill is retried at the next
// measurement.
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

// Peak returns the most memory that an attempt has used on one GPU since this node started, or 0 if
// unknown.
func (m *GPUMemory) Peak(token fsm.Token) uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.peaks[token]
}

// Unified returns the host memory that an attempt has allocated through GPUs without memory of
// their own. The kernel charges it to no process or control group.
func (m *GPUMemory) Unified(token fsm.Token) uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.unified[token]
}

// SeenBy returns the latest reading. For a GPU that the attempt shares, it shows the attempt's own
// memory use instead of the total.
func (m *GPUMemory) SeenBy(a *fsm.Attempt) gpu.Reading {
	r := m.Monitor.Reading()
	m.mu.Lock()
	defer m.mu.Unlock()
	for i, g := range r.GPUs {
		if a.Share > 0 && slices.Contains(a.GPUs, g.UUID) {
			r.GPUs[i].MemoryUsed = m.shared[g.UUID].bytes[a.Token]
		}
	}
	return r
}
