package node

import "github.com/deveronica/cvlab/cluster"

// roster provides the views of the membership list that components need.
type roster struct{ member *cluster.Member }

// away says whether a member is known not to answer.
func (r roster) away(node string) bool {
	for _, m := range r.member.Members() {
		if m.ID == node && m.Registered {
			return m.Alive == cluster.Dead
		}
	}
	return true
}

// members gives the other members of the cluster, those that are alive first.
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

// voters says how many machines vote.
func (r roster) voters() int {
	count := 0
	for _, m := range r.member.Members() {
		if m.Role == cluster.RoleVoter {
			count++
		}
	}
	return count
}
