package cluster

import (
	"slices"

	"github.com/deveronica/cvlab/fsm/message"
)

// WaitsFor names the machines that are needed to elect a leader, such as "gpu2 or gpu3".
func (d *diagnosis) WaitsFor() message.Message {
	all := d.raft.Voters()
	var silent []string
	for _, m := range d.Members() {
		if slices.Contains(all, m.ID) && m.Alive != Alive {
			silent = append(silent, m.ID)
		}
	}
	return waitsFor(len(all), d.location.Names(silent))
}

// waitsFor describes how many of the unreachable voters are needed for a quorum.
func waitsFor(voters int, silent []string) message.Message {
	needed := voters/2 + 1 - (voters - len(silent))
	last := len(silent) - 1
	switch {
	case voters == 0:
		return message.New("start.any_member")
	case needed <= 0:
		return message.New("start.election")
	case needed == len(silent):
		return message.New("start.all_of", "nodes", silent)
	case needed == 1 && last == 1:
		return message.New("start.either", "node", silent[0], "other", silent[1])
	}
	if needed == 1 {
		return message.New("start.one_of", "nodes", silent)
	}
	return message.New("start.some_of", "count", needed, "nodes", silent)
}
