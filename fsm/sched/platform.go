package sched

import (
	"cmp"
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
	if h := t.Holder(m.ID); h != nil && h.State == fsm.HolderComplete && (h.Original || h.Since.Equal(t.CreatedAt)) {
		return message.Message{}
	}
	needs, has := t.Platform, m.Platform
	if needs.Arch != "" && has.Arch != "" && needs.Arch != has.Arch {
		return message.New("plan.node_other_arch", "has", has.Arch, "needs", needs.Arch)
	}
	if least, got := parseVersion(needs.Glibc), parseVersion(has.Glibc); got.before(least) {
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
