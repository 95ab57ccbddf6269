// Package resources divides a machine's cores and memory among its attempts, measures what each one
// uses, and stops the attempt that is furthest over its share when memory or /dev/shm runs short.
package resources

import (
	"slices"

	"github.com/deveronica/cvlab/fsm"
)

// Share is what an attempt is entitled to when its machine is busy.
type Share struct {
	CPUs   float64 // cores
	Memory uint64  // bytes
}

// Claim is the basis of an attempt's share.
type Claim struct {
	// Reserved holds its explicit cpus and memory. A zero field is not reserved.
	Reserved fsm.Resources
	// Fraction is its part of the machine, which applies to whatever it has not reserved.
	Fraction float64
}

// ClaimOf returns the claim of an attempt that holds gpus on n. gpuMemory is the attempt's part of
// a shared GPU, or 0. A run without GPUs counts as one of all the machine's GPUs and CPU slots.
func ClaimOf(n *fsm.Node, gpus []string, gpuMemory uint64, reserved fsm.Resources) Claim {
	if len(gpus) == 0 {
		return Claim{reserved, 1 / float64(max(1, len(n.GPUs)+n.CPUSlots))}
	}
	held := float64(len(gpus))
	i := slices.IndexFunc(n.GPUs, func(g fsm.GPU) bool { return g.UUID == gpus[0] })
	if gpuMemory > 0 && i >= 0 && gpuMemory < n.GPUs[i].Memory {
		held *= float64(gpuMemory) / float64(n.GPUs[i].Memory)
	}
	return Claim{reserved, held / float64(max(len(n.GPUs), len(gpus)))}
}

// The smallest shares that reservations leave to other runs, so that those can still make progress.
const (
	minCPUs   = 0.1
	minMemory = 128 << 20
)

// Shares returns the share of each claim on a machine. Reservations come first. The other claims
// get their fraction of the capacity, reduced in proportion if that exceeds what is left.
func Shares(capacity fsm.Resources, claims []Claim) []Share {
	cpus := divide(float64(capacity.CPUs), minCPUs, claims, func(r fsm.Resources) float64 { return float64(r.CPUs) })
	memory := divide(float64(capacity.Memory), minMemory, claims, func(r fsm.Resources) float64 { return float64(r.Memory) })
	shares := make([]Share, len(claims))
	for i := range shares {
		shares[i] = Share{CPUs: cpus[i], Memory: uint64(memory[i])}
	}
	return shares
}

// divide divides one resource, of which reserved returns a claim's explicit amount.
func divide(total, floor float64, claims []Claim, reserved func(fsm.Resources) float64) []float64 {
	left := total
	wanted := 0.0
	for _, c := range claims {
		if r := reserved(c.Reserved); r > 0 {
			left -= r
		} else {
			wanted += c.Fraction * total
		}
	}
	scale := 1.0
	left = max(0, left)
	if wanted > left {
		scale = left / wanted
	}
	parts := make([]float64, len(claims))
	for i, c := range claims {
		parts[i] = reserved(c.Reserved)
		if parts[i] == 0 {
			full := c.Fraction * total
			parts[i] = max(full*scale, min(full, floor))
		}
	}
	return parts
}
