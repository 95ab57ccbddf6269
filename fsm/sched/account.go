package sched

import (
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// closedText returns the value of needKey.closed for a user.
func closedText(v fsm.View, user string) string {
	var text strings.Builder
	for _, n := range v.ClosedTo(user) {
		text.WriteString("<" + n.ID + ">")
	}
	return text.String()
}

// closedTo is closedText, cached for the pass.
func (d *demand) closedTo(user string) string {
	text, known := d.closed[user]
	if !known {
		text = closedText(d.s.view, user)
		d.closed[user] = text
	}
	return text
}

// isClosed reports whether the need's user may not use a machine's account.
func (n *need) isClosed(m *machine) bool {
	return n.closed != "" && strings.Contains(n.closed, "<"+m.ID+">")
}

func whyClosed(n *fsm.Node) message.Message {
	if n.Account == "" {
		return message.New("plan.node_account_unknown")
	}
	return message.New("plan.node_account_closed", "account", n.Account)
}

// Closed explains which machines are closed to a user, if too few others could take a spec. It
// returns the zero message otherwise. A nil spec needs every machine.
func Closed(v fsm.View, user string, spec *fsm.Spec) message.Message {
	closed := slices.DeleteFunc(v.ClosedTo(user), func(n *fsm.Node) bool { return n.NoExec || n.Account == "" })
	if len(closed) == 0 {
		return message.Message{}
	}
	if spec != nil {
		n := newNeed(v, keyOf(spec, v.HasGPUs()), spec)
		n.kit = false // it may be copied there
		candidates := slices.DeleteFunc(slices.Collect(v.Nodes()), func(node *fsm.Node) bool { return node.NoExec })
		unsuitable := func(node *fsm.Node) bool { return !n.couldRunOn(node) }
		if suitable := slices.DeleteFunc(slices.Clone(candidates), unsuitable); len(suitable) > 0 {
			candidates = suitable
			closed = slices.DeleteFunc(closed, unsuitable)
		}
		if len(closed) == 0 || len(candidates)-len(closed) >= n.nodes {
			return message.Message{}
		}
	}
	var names, accounts []string
	for _, n := range closed {
		names = append(names, n.Name)
		accounts = append(accounts, n.Account)
	}
	slices.Sort(names)
	slices.Sort(accounts)
	return message.New("cluster.accounts_closed", "user", user, "nodes", few(names), "account", strings.Join(slices.Compact(accounts), ", "))
}
