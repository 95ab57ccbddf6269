package node

import "github.com/deveronica/cvlab/cluster"

// roster provides the views of the membership list that components need.
type roster struct{ member *cluster.Member }

// away reports whether a node is known to be unreachable or is not a registered member.
func (r roster) away(node string) bool {
	for _, m := range r.member.Members() {
		if m.ID == node && m.Registered {
			return m.Alive == cluster.Dead
		}
	}
	return true
}

// members returns the other members of the cluster, live ones first.
func (r roster) members() []string {
	var alive, silent []string
	for _, m := range r.member.Members() {
		switch {
		case m.ID == r.member.ID() || !m.Registered:
		case m.Alive == cluster.Alive:
			alive = append(alive, m.ID)
		default:
			silent = append(silent, m.ID)
		}
	}
	return append(alive, silent...)
}

// voters returns the number of voters.
func (r roster) voters() int {
	count := 0
	for _, m := range r.member.Members() {
		if m.Role == cluster.RoleVoter {
			count++
		}
	}
	return count
}
