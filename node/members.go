package node

import "github.com/deveronica/cvlab/cluster"

// away says whether a member is known not to answer.
func (n *Node) away(node string) bool {
	for _, m := range n.member.Members() {
		if m.ID == node && m.Registered {
			return m.Alive == cluster.Dead
		}
	}
	return true
}

// members gives the other members of the cluster, those that are alive first.
func (n *Node) members() []string {
	var alive, silent []string
	for _, m := range n.member.Members() {
		switch {
		case m.ID == n.member.ID() || !m.Registered:
		case m.Alive == cluster.Alive:
			alive = append(alive, m.ID)
		default:
			silent = append(silent, m.ID)
		}
	}
	return append(alive, silent...)
}

// voters says how many machines vote.
func (n *Node) voters() int {
	count := 0
	for _, m := range n.member.Members() {
		if m.Role == cluster.RoleVoter {
			count++
		}
	}
	return count
}
