package rundir

import (
	"sync"

	"github.com/deveronica/cvlab/cluster/runs"
)

// maxManifests is how many parsed input manifests are cached, several for each GPU of a machine.
const maxManifests = 32

// manifests caches input manifests, because running jobs are listed again and again.
type manifests struct {
	mu     sync.Mutex
	parsed map[Stamp]*runs.Inputs
}

// of returns the input manifest of a run directory, or nil if it has no valid one.
func (m *manifests) of(d *Dir) *runs.Inputs {
	f, info, err := d.Open(runs.InputsFile)
	if err != nil {
		return nil
	}
	defer f.Close()
	m.mu.Lock()
	defer m.mu.Unlock()
	inputs, known := m.parsed[StampOf(info)]
	if !known {
		if m.parsed == nil || len(m.parsed) == maxManifests {
			m.parsed = map[Stamp]*runs.Inputs{}
		}
		inputs, _ = runs.ReadInputs(f) // the job may have damaged it
		m.parsed[StampOf(info)] = inputs
	}
	return inputs
}
