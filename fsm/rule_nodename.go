package fsm

import (
	"slices"
	"strconv"
	"strings"
)

// maxFormer is the number of former names retained per machine.
const maxFormer = 8

// freeName returns name, or name-2, name-3 … if another member has it, so that machines cloned from
// one image can coexist.
func (t *tx) freeName(name, id string) string {
	if name == "" {
		name = id[:min(8, len(id))]
	}
	taken := map[string]bool{}
	for n := range t.view().Nodes() {
		if n.ID != id {
			taken[n.Name] = true
		}
	}
	free := name
	for i := 2; taken[free]; i++ {
		free = name + "-" + strconv.Itoa(i)
	}
	return free
}

// rename sets the name of a member that reports its own description. Configs refer to machines by
// name, so a machine named ubuntu-3 keeps that name when the holders of the shorter names leave,
// and a machine whose host name changes can still be found by its former names.
func (t *tx) rename(n *Node, old *Node) {
	if t.meta.version() < Version4 {
		n.Name = t.freeName(n.Name, n.ID)
		return
	}
	if numbered(old.Name, n.Name) && t.view().NameOfAnother(n, n.Name) {
		n.Name = old.Name
		return
	}
	n.Name = t.freeName(n.Name, n.ID)
	n.Former = slices.DeleteFunc(slices.Clone(old.Former), func(name string) bool { return name == n.Name || name == old.Name })
	if old.Name != n.Name {
		n.Former = append(n.Former, old.Name)
		n.Former = n.Former[max(0, len(n.Former)-maxFormer):]
	}
}

// numbered reports whether name is wanted with a numeric suffix from freeName.
func numbered(name, wanted string) bool {
	number, is := strings.CutPrefix(name, wanted+"-")
	n, err := strconv.Atoi(number)
	return is && err == nil && n > 1 && wanted != ""
}

// NameOfAnother reports whether name may refer to a machine other than n: one that has or had the
// name, including a removed member. A removed member with n's address counts as the same machine
// before it was wiped.
func (v View) NameOfAnother(n *Node, name string) bool {
	for _, other := range v.nodes.all() {
		itself := other.ID == n.ID || (other.Removed && other.Mesh == n.Mesh)
		if !itself && (other.Name == name || slices.Contains(other.Former, name)) {
			return true
		}
	}
	return false
}

// KeepsNames reports whether names stay with their machines in this cluster.
func (v View) KeepsNames() bool { return v.meta.version() >= Version4 }
