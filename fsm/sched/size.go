package sched

import "slices"

const (
	gib = 1 << 30
	// ofItsSize is how many per cent of the size that a card is sold with its driver tells at least: a 24 GB card has 24,564 MiB, or
	// 22,731 MiB where error correction takes its part.
	ofItsSize = 92
)

// sold says whether a size is one that cards, or machines that share their memory with the GPU, are sold with, and gives it in bytes. It may
// be written as GiB or as GB, as it is printed on boxes.
func sold(size uint64) (uint64, bool) {
	if size == 0 {
		return 0, false
	}
	sizes := []uint64{2, 3, 4, 5, 6, 8, 10, 11, 12, 16, 18, 20, 24, 32, 35, 40, 48, 64, 71, 80, 94, 96, 128, 141, 144, 180, 192, 256, 288}
	for _, unit := range []uint64{gib, 1e9} {
		if size%unit == 0 && slices.Contains(sizes, size/unit) {
			return size / unit * gib, true
		}
	}
	return 0, false
}

// least is how much memory a card has that counts as one of the size asked for.
func (k *needKey) least() uint64 {
	if size, is := sold(k.memory); is {
		return min(k.memory, size/100*ofItsSize)
	}
	return k.memory
}

// small says whether a card has less memory than was asked for. Of one that does not answer that may be unknown.
func (n *need) small(c *card) bool {
	return c.total < max(n.least(), n.leastMemory) && (c.total > 0 || c.state == StateOK)
}

// room is how much of a card's memory must be free. Who asks for all that a card is sold with wants an idle one: driver and desktop take a
// little of each.
func (n *need) room(c *card) uint64 {
	if _, is := sold(n.memory); is && c.total/100*(100-idleMemory) < n.memory {
		return c.total / 100 * (100 - idleMemory)
	}
	return n.memory
}
