package sched

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// minorCompatible is the first CUDA release whose programs run with any driver of the same major
// version.
const minorCompatible = 11

// incompatible returns the reason why a tree's programs cannot run on a machine, or the zero
// message. Whatever is unknown on either side is allowed.
func incompatible(t *fsm.Tree, m *fsm.Node, gpu bool) message.Message {
	if t == nil || t.Platform == (fsm.Platform{}) {
		return message.Message{}
	}
	// A user who submits from this very environment gets what they would get without cvlab.
	if took(t, m.ID) {
		return message.Message{}
	}
	needs := t.Platform
	has := m.Platform
	if needs.Arch != "" && has.Arch != "" && needs.Arch != has.Arch {
		return message.New("plan.node_other_arch", "has", has.Arch, "needs", needs.Arch)
	}
	if parseVersion(has.Glibc).before(parseVersion(needs.Glibc)) {
		return message.New("plan.node_old_glibc", "has", has.Glibc, "needs", needs.Glibc)
	}
	least := parseVersion(needs.CUDA)
	if least.major >= minorCompatible {
		least.minor = 0
	}
	if gpu && parseVersion(has.CUDA).before(least) {
		return message.New("plan.node_old_driver", "has", has.CUDA, "needs", needs.CUDA)
	}
	return message.Message{}
}

// took reports whether a machine has taken the first or the latest snapshot that resulted in a
// tree, which may be nil. Having the same directory is not enough: with shared homes, all have it.
func took(t *fsm.Tree, node string) bool {
	return t != nil && (t.Taken.Node == node || (t.CompleteOn(node) && t.Holder(node).Since.Equal(t.CreatedAt)))
}

// notBuiltFor returns the reason why an environment has no code for GPUs of a compute capability,
// or the zero message. Whatever is unknown on either side is allowed.
func notBuiltFor(p fsm.Platform, capability string) message.Message {
	gpu, cuda := parseVersion(capability), parseVersion(p.CUDA)
	switch {
	case gpu == version{} || cuda == version{}:
	case p.Targets != "":
		if targets := strings.Fields(p.Targets); !slices.ContainsFunc(targets, gpu.runs) {
			return message.New("plan.gpu_not_built_for", "capability", capability, "targets", p.Targets)
		}
	case !cuda.supports(gpu):
		return message.New("plan.gpu_probably_not_built_for", "capability", capability, "cuda", p.CUDA)
	}
	return message.Message{}
}

// runs reports whether a GPU of compute capability v runs code for a target, such as sm_86: later
// GPUs of the same major version do, unless it has the suffix a. PTX (compute_86) counts for no
// others, because libraries such as cuDNN in the same build then fail.
func (v version) runs(target string) bool {
	_, name, _ := strings.Cut(target, "_")
	number, err := strconv.Atoi(strings.TrimRight(name, "af"))
	built := version{number / 10, number % 10}
	switch {
	case err != nil: // a later kind of target
		return true
	case strings.HasSuffix(name, "a"):
		return v == built
	}
	return v.major == built.major && v.minor >= built.minor
}

// supports reports whether CUDA version v can produce machine code that runs on GPUs of a compute
// capability. That is only a guess at what an environment contains, which may be less, or PTX.
func (v version) supports(gpu version) bool {
	switch {
	case gpu.major >= 10:
		return !v.before(version{12, 8})
	case gpu.major == 9:
		return !v.before(version{11, 8})
	case gpu.major == 8:
		return v.major >= 11
	case gpu.major < 5:
		return v.major < 12
	}
	return v.major < 13 || !gpu.before(version{7, 5})
}

// version is the start of a version number such as "2.35". It is zero if unknown.
type version struct{ major, minor int }

func parseVersion(text string) version {
	first, rest, _ := strings.Cut(text, ".")
	second, _, _ := strings.Cut(rest, ".")
	major, err := strconv.Atoi(first)
	minor, minorErr := strconv.Atoi(cmp.Or(second, "0"))
	if err != nil || minorErr != nil {
		return version{}
	}
	return version{major, minor}
}

// before reports whether v is known to be older than o.
func (v version) before(o version) bool {
	return v != version{} && cmp.Or(cmp.Compare(v.major, o.major), cmp.Compare(v.minor, o.minor)) < 0
}
