package gpu

import (
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
)

// condition is what a driver tells of a whole card beside its measurements. It changes seldom and decides what the card is good for.
type condition struct {
	// bus is the card's PCI address as the kernel writes it, without its function: "0000:3b:00".
	bus string
	// divided is set in MIG mode: programs get instances of the card, never the card.
	divided bool
	// hostPages is set where the kernel keeps pages of its own in the card's memory (GH200, GB200). They stay after a program has ended, and
	// make room when one needs it.
	hostPages bool

	errors  uint64 // of its memory that could not be corrected, since the driver started the card
	pending bool   // a spare takes the place of faulty memory when the card is reset
	failed  bool   // there was no spare left
	remedy  remedy // that the driver asks for
}

// remedy is what a card needs before it works again.
type remedy int

const (
	nothing remedy = iota
	reset
	restart
)

// trouble says why a card gets no work and what to do; nothing when it is well.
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
	}
	return message.Message{}
}

// settle says what a card's condition makes of the measurement of it, or of an instance of it. index is the card's, xid the fault that the
// kernel's log has of it, 0 for none.
func (c condition) settle(g *GPU, index, xid int) {
	if xid == xidOffBus {
		g.State, g.Trouble = Lost, message.New("gpu.off_bus", "gpu", index)
	}
	if g.State == Lost {
		return
	}
	t := c.trouble(index)
	if xid != 0 && t.IsZero() {
		t = message.New("gpu.xid", "gpu", index, "xid", xid, "remedy", message.New("gpu.reset", "gpu", index))
	}
	if !t.IsZero() {
		g.State, g.Trouble = Bad, t
	}
	if c.hostPages {
		g.MemoryUsed = min(g.MemoryUsed, usedBy(g.Processes))
	}
}

// undivided is what a card in MIG mode counts as that shows no instance.
func undivided(g *GPU) {
	if g.State == OK {
		g.State, g.Trouble = Divided, message.New("gpu.no_instances", "gpu", g.Index)
	}
}

// keepsHostPages says whether a card's memory is also the kernel's: where it is one with a Grace processor.
func keepsHostPages(name string) bool {
	return strings.Contains(name, "GH200") || strings.Contains(name, "GB200") || strings.Contains(name, "GB300")
}

// usedBy is the memory that processes have taken.
func usedBy(processes []Process) uint64 {
	sum := uint64(0)
	for _, p := range processes {
		sum += p.MemoryUsed
	}
	return sum
}

// instanceIndex numbers the instances of a card in MIG mode, so that no two cards of a machine share one: 100, 101 … of card 0, 200 … of card 1.
func instanceIndex(card, instance int) int { return 100*(card+1) + instance }

// instance makes a GPU of its own of an instance, by what is known of its card: each shares the card's fate.
func instance(card GPU, uuid, profile string, number int) GPU {
	return GPU{
		UUID: uuid, Index: instanceIndex(card.Index, number), Name: card.Name + " MIG " + profile, Parent: card.UUID,
		State: card.State, Trouble: card.Trouble, Temperature: card.Temperature,
	}
}
