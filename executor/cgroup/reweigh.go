package cgroup

import (
	"errors"
	"path/filepath"

	"github.com/opencontainers/cgroups"
)

// Reweigh changes the attempt's CPU weight to a share of cpus cores. It does nothing if the attempt
// has no group with the CPU controller.
func (m *Meter) Reweigh(cpus float64) error {
	l := Limits{CPUs: cpus}
	if dir := m.group.dir(Unified); inScope(dir) {
		return reweighScope(filepath.Base(filepath.Dir(dir)), l)
	}
	r := &cgroups.Resources{CpuShares: l.Shares(), CpuWeight: l.weight()}
	var errs []error
	for key, file := range map[string]string{"cpu": "cpu.shares", Unified: "cpu.weight"} {
		if dir := m.group.dir(key); dir != "" && has(dir, file) {
			errs = append(errs, set(key, dir, r))
		}
	}
	return errors.Join(errs...)
}
