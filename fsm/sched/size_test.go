package sched_test

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
)

const mib = 1 << 20

// Drivers report less than a GPU's nominal memory, and an idle GPU has a little of it in use.
func TestACardHasTheSizeThatItIsSoldWith(t *testing.T) {
	for _, c := range []struct {
		card        string
		total, used uint64 // MiB
		asked       uint64 // bytes
		starts      bool
	}{
		{"RTX 4090", 24564, 15, 24 * gib, true},
		{"RTX 4090, a desktop on it", 24564, 700, 24 * gib, true},
		{"RTX 4090, half in use", 24564, 12000, 24 * gib, false},
		{"RTX 5090", 32607, 2, 32 * gib, true},
		{"A10, ECC takes its part", 22731, 1, 24 * gib, true},
		{"A10", 22731, 1, 24e9, true},
		{"Tesla T4", 15109, 3, 16 * gib, true},
		{"Tesla V100-PCIE-16GB", 16160, 0, 16 * gib, true},
		{"A100-SXM4-40GB, all of its memory", 40960, 4, 40 * gib, true},
		{"H100 80GB HBM3", 81559, 4, 80 * gib, true},
		{"RTX 4090", 24564, 15, 23 * gib, true},
		{"A10, and a size that no card is sold with", 22731, 1, 23 * gib, false},
		{"RTX 2080 Ti", 11019, 1, 12 * gib, false},
		{"RTX 4090", 24564, 15, 32 * gib, false},
		{"a larger card must have free what was asked for", 49140, 49140 - 23000, 24 * gib, false},
		{"a larger card", 49140, 49140 - 24600, 24 * gib, true},
	} {
		w := newWorld(t)
		w.join(gpuNode("gpu1", 1, c.card, c.total*mib))
		w.card("gpu1-0", func(h *sched.GPUHealth) { h.MemoryUsed = c.used * mib })
		id := w.submit(fsm.Spec{Device: fsm.Device{Kind: fsm.DeviceGPU, Count: 1, Memory: c.asked}}, 1)[0]
		if got := len(sched.Make(w.input()).Assignments) == 1; got != c.starts {
			t.Errorf("%s: %d bytes asked for, %d of %d MiB used: starts %t, want %t (%s)", c.card, c.asked, c.used, c.total, got, c.starts, sched.Reason(w.input(), id))
		}
	}
}

// A small difference is not rounded away, since "24 GiB, 0 GiB short" would be useless.
func TestReasonShowsASmallDifference(t *testing.T) {
	w := newWorld(t)
	w.join(gpuNode("gpu1", 1, "RTX 4090", 24564*mib))
	id := w.submit(fsm.Spec{Device: fsm.Device{Kind: fsm.DeviceGPU, Count: 1, Memory: 24570 * mib}}, 1)[0]
	if got := sched.Why(w.input(), id).Cards[0].Sentence.String(); !strings.Contains(got, "6 MiB short") {
		t.Error(got)
	}
}

// A GPU without dedicated memory reports its machine's memory figures. They show neither how much
// of the GPU another process leaves free, nor whether it is in use.
func TestAGPUThatSharesItsMachinesMemory(t *testing.T) {
	w := newWorld(t)
	w.join(gpuNode("spark", 1, "NVIDIA GB10", 119*gib))
	w.card("spark-0", func(h *sched.GPUHealth) {
		h.Shared = true
		h.MemoryUsed = 6 * gib
	})
	id := w.submit(fsm.Spec{Device: fsm.Device{Kind: fsm.DeviceGPU, Count: 1, Memory: 100 * gib}}, 1)[0]
	if p := sched.Make(w.input()); len(p.Assignments) != 1 {
		t.Errorf("100 of 119 GiB: %s", sched.Reason(w.input(), id))
	}
	w.do(&fsm.SetScheduling{AvoidOutside: new(false)}) // otherwise declared memory that fits is enough
	w.card("spark-0", func(h *sched.GPUHealth) {
		h.Foreign = true
		h.ForeignUser = "bob"
	})
	if got := sched.Reason(w.input(), id).String(); len(sched.Make(w.input()).Assignments) != 0 || !strings.Contains(got, "bob") {
		t.Errorf("beside bob's training: %s", got)
	}
}
