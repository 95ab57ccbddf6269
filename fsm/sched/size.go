package sched

import "slices"

const (
	gib = 1 << 30
	// minReportedPercent is the minimum percentage of a GPU's nominal memory that its driver
	// reports: a 24 GB GPU has 24,564 MiB, or 22,731 MiB with error correction enabled.
	minReportedPercent = 92
)

// nominalSize reports whether size is a nominal memory size of GPUs, or of machines that share
// their memory with the GPU, and returns it in bytes. It may be written in GiB or, as marketed, in
// GB.
func nominalSize(size uint64) (uint64, bool) {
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

// least returns the minimum memory of a GPU that counts as having the requested size.
func (k *needKey) least() uint64 {
	if size, is := nominalSize(k.memory); is {
		return min(k.memory, size/100*minReportedPercent)
	}
	return k.memory
}

// small reports whether a GPU has less memory than requested. The size of an unresponsive GPU may
// be unknown.
func (n *need) small(c *card) bool {
	return c.total < max(n.least(), n.leastMemory) && (c.total > 0 || c.state == StateOK)
}

// room returns how much of a GPU's memory must be free. A request for the GPU's full nominal size
// means an idle GPU, since the driver and the desktop always use some memory.
func (n *need) room(c *card) uint64 {
	if _, is := nominalSize(n.memory); is && c.total/100*(100-idleMemory) < n.memory {
		return c.total / 100 * (100 - idleMemory)
	}
	return n.memory
}
