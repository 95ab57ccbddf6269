package fsm

import (
	"slices"
	"strconv"
	"strings"
)

const (
	// versionOfKeptNames is from when on a name stays with its machine.
	versionOfKeptNames = 4
	// maxFormer is how many earlier names of a machine are kept.
	maxFormer = 8
)

// freeName gives the name, or name-2, name-3 … when another member has it: two machines from one image get along.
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

// rename gives a member that describes itself its name. People's configs say names: so a machine that is called ubuntu-3, since others had the
// shorter ones, stays that when they leave, and one whose host name changes is found under its earlier names, too.
func (t *tx) rename(n *Node, old *Node) {
	if t.meta.version() < versionOfKeptNames {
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

// numbered says whether a name is what freeName makes of another one.
func numbered(name, wanted string) bool {
	number, is := strings.CutPrefix(name, wanted+"-")
	n, err := strconv.Atoi(number)
	return is && err == nil && n > 1 && wanted != ""
}

// NameOfAnother says whether people may mean another machine by a name: one that has it or had it, also a member that has left. A member that is
// gone and had this one's address was the same machine before it was wiped.
func (v View) NameOfAnother(n *Node, name string) bool {
	for _, other := range v.nodes.all() {
		itself := other.ID == n.ID || other.Removed && other.Mesh == n.Mesh
		if !itself && (other.Name == name || slices.Contains(other.Former, name)) {
			return true
		}
	}
	return false
}

// KeepsNames says whether names stay with their machines in this cluster.
func (v View) KeepsNames() bool { return v.meta.version() >= versionOfKeptNames }
