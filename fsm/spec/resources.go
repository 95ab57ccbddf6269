package spec

import (
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sbatch"
	"github.com/deveronica/cvlab/fsm/spec/internal/usertext"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
	"github.com/deveronica/cvlab/fsm/spec/units"
)

const (
	// MaxCPUs is the greatest number of cores that an experiment may reserve on one machine.
	MaxCPUs = 4096
	// A smaller reservation than minHostMemory is a mistake in the unit: no program starts in it.
	minHostMemory = 4 << 20
	maxHostMemory = 64 << 40
)

// readCPUs reads a number of cores. Zero removes a reservation.
func readCPUs(b *block, v *yamldoc.Value) (err error) {
	b.spec.CPUs, err = wholeNumber(v, 0, MaxCPUs)
	b.saidCPUs = true
	return err
}

// readHostMemory reads a size with a unit. Zero and "none" remove a reservation.
func readHostMemory(b *block, v *yamldoc.Value) error {
	if !v.IsScalar() {
		return message.Err("config.not_size", "value", quoted(v))
	}
	b.spec.Memory = 0
	b.saidMemory = true
	text := strings.TrimSpace(v.Text)
	n, ok := units.SizeOf(text)
	switch {
	case (ok && n == 0) || slices.Contains([]string{"0", "none"}, strings.ToLower(text)):
		return nil
	case units.PlainNumber().MatchString(text):
		return message.Err("config.size_without_unit", "value", text)
	case !ok:
		return message.Err("config.not_size", "value", usertext.Quote(text))
	case n < minHostMemory:
		return message.Err("config.memory_too_small", "value", usertext.Quote(text))
	case n > maxHostMemory:
		return message.Err("config.memory_too_large", "value", usertext.Quote(text))
	}
	b.spec.Memory = uint64(n)
	return nil
}

// askedHostMemory returns the reservation in the unit in which it was most likely written.
func askedHostMemory(s *fsm.Spec) any {
	if s.Memory%(1<<20) != 0 {
		for i, unit := range []uint64{1e9, 1e6} {
			if s.Memory%unit == 0 {
				return strconv.FormatUint(s.Memory/unit, 10) + []string{"GB", "MB"}[i]
			}
		}
	}
	return units.FormatSize(s.Memory)
}

// readOnStall stores the default as "", like an option that is not set.
func readOnStall(v *yamldoc.Value) (string, error) {
	word, err := oneOf(fsm.StallReport, fsm.StallRestart)(v)
	if word == fsm.StallReport {
		word = ""
	}
	return word, err
}

// reserveAsScript makes the reservations of a job script that the submission has not set. It must
// be called once the number of machines and GPUs is final.
func (m *maker) reserveAsScript(job *sbatch.Job, config *block) {
	s := &m.spec
	b := &block{spec: m.spec}
	nodes := max(1, s.Device.Nodes)
	gpus := s.Device.Count
	var r Request
	cpus := s.CPUs
	if !config.saidCPUs && m.request.CPUs == nil {
		cpus = job.CPUsOnNode(nodes, gpus)
		r.CPUs = &cpus
	}
	if !config.saidMemory && m.request.Memory == "" {
		r.Memory = units.FormatSize(job.MemoryOnNode(nodes, gpus, cpus))
	}
	m.applyDirectives(&r, b)
	*s = b.spec
}

// waivedReservations returns the settings that keep a copy of a spec from making the reservations
// of its #SBATCH lines, where the spec itself has none.
func waivedReservations(s *fsm.Spec) (sets []string) {
	if !s.Sbatch {
		return nil
	}
	job := sbatch.Parse(s.Script)
	nodes := max(1, s.Device.Nodes)
	if s.CPUs == 0 && job.CPUsOnNode(nodes, s.Device.Count) > 0 {
		sets = append(sets, blockKey+".cpus=0")
	}
	if s.Memory == 0 && job.MemoryOnNode(nodes, s.Device.Count, s.CPUs) > 0 {
		sets = append(sets, blockKey+".memory=0")
	}
	return sets
}
