package gpu

import (
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
)

// condition is the status that a driver reports for a physical GPU in addition to its measurements.
// It rarely changes and determines whether the GPU is usable.
type condition struct {
	// bus is the GPU's PCI address in the kernel's format, without the function: "0000:3b:00".
	bus string
	// divided is set in MIG mode, in which programs get instances of the GPU, never the entire GPU.
	divided bool
	// hostPages is set if the kernel stores its own pages in the GPU's memory (GH200, GB200). They
	// remain after a program exits and are evicted when a program needs the space.
	hostPages bool

	// prohibited and exclusive are the compute modes that admit no process and only one.
	prohibited, exclusive bool

	errors  uint64 // uncorrectable memory errors since driver init
	pending bool   // a reset will remap faulty memory to a spare
	failed  bool   // no spare memory was left
	remedy  remedy // recovery action requested by the driver
}

// remedy is the action that a GPU needs before it works again.
type remedy int

const (
	nothing remedy = iota
	reset
	restart
)

// trouble returns the reason why a GPU gets no work and how to fix it, or zero if the GPU is
// healthy.
func (c condition) trouble(index int) message.Message {
	again := message.New("gpu.reset", "gpu", index)
	switch {
	case c.failed:
		return message.New("gpu.memory_worn_out", "gpu", index)
	case c.remedy == restart:
		return message.New("gpu.needs_restart", "gpu", index)
	case c.remedy == reset:
		return message.New("gpu.needs_reset", "gpu", index, "remedy", again)
	case c.errors > 0:
		return message.New("gpu.memory_errors", "gpu", index, "count", c.errors, "remedy", again)
	case c.pending:
		return message.New("gpu.memory_pending", "gpu", index, "remedy", again)
	case c.prohibited:
		return message.New("gpu.prohibited", "gpu", index)
	}
	return message.Message{}
}

// settle applies a GPU's condition to a measurement of that GPU or of one of its instances. index
// is the physical GPU's index, and xid is its fault in the kernel log, or 0.
func (c condition) settle(g *GPU, index, xid int) {
	if xid == xidOffBus {
		g.State = Lost
		g.Trouble = message.New("gpu.off_bus", "gpu", index)
	}
	if g.State == Lost {
		return
	}
	t := c.trouble(index)
	if xid != 0 && t.IsZero() {
		t = message.New("gpu.xid", "gpu", index, "xid", xid, "remedy", message.New("gpu.reset", "gpu", index))
	}
	if !t.IsZero() {
		g.State = Bad
		g.Trouble = t
	}
	g.Exclusive = c.exclusive
	if c.hostPages {
		g.MemoryUsed = min(g.MemoryUsed, usedBy(g.Processes))
	}
}

// undivided sets the state of a GPU that is in MIG mode but shows no instances.
func undivided(g *GPU) {
	if g.State == OK {
		g.State = Divided
		g.Trouble = message.New("gpu.no_instances", "gpu", g.Index)
	}
}

// keepsHostPages reports whether the kernel also uses a GPU's memory, as it does when the GPU is
// paired with a Grace CPU.
func keepsHostPages(name string) bool {
	return strings.Contains(name, "GH200") || strings.Contains(name, "GB200") || strings.Contains(name, "GB300")
}

// usedBy returns the total memory used by processes.
func usedBy(processes []Process) uint64 {
	sum := uint64(0)
	for _, p := range processes {
		sum += p.MemoryUsed
	}
	return sum
}

// instanceIndex returns the index of a MIG instance, which is unique within a machine: 100, 101, …
// for GPU 0, and 200, … for GPU 1.
func instanceIndex(card, instance int) int { return 100*(card+1) + instance }

// instance returns a MIG instance as a separate GPU. It inherits the state of the physical GPU.
func instance(card GPU, uuid, profile string, number int) GPU {
	return GPU{
		UUID: uuid, Index: instanceIndex(card.Index, number), Name: card.Name + " MIG " + profile, Parent: card.UUID,
		State: card.State, Trouble: card.Trouble, Temperature: card.Temperature, Capability: card.Capability,
	}
}
