package fsm

import "slices"

// rootAccount is the Account of a node that can start runs under their users' accounts.
const rootAccount = "root"

// ClosedTo returns the machines on which a user's runs may not start, because they would get the
// files of another person's account. That includes machines that have yet to report their account.
//
// No machine is closed to the account of any node: it holds a key of the cluster, and is an
// administrator. One person may thus set up machines under different names.
func (v View) ClosedTo(user string) (closed []*Node) {
	if v.Accounts().Shared {
		return nil
	}
	return v.closedTo(user)
}

// closedTo is ClosedTo if shared accounts are not allowed. The raise to Version20 depends on it.
func (v View) closedTo(user string) (closed []*Node) {
	account := user
	switch p := v.Person(user); {
	case p == nil:
	case p.OnlyID(): // they chose the name themselves
		account = ""
	case p.Account != "":
		account = p.Account
	}
	for n := range v.Nodes() {
		if account != "" && (n.Account == account || n.Account == user) {
			return nil
		}
		if n.Account != rootAccount {
			closed = append(closed, n)
		}
	}
	return closed
}

// LocalTokenID returns the ID of the token that a node grants to its own account.
func LocalTokenID(node string) string { return "node-" + node[:min(len(node), 12)] }

// beginSharedAccounts takes the nodes' accounts from their tokens, and allows shared accounts if a
// member would otherwise lose a machine.
func (t *tx) beginSharedAccounts() {
	for _, old := range slices.Collect(t.view().Nodes()) {
		if own := t.view().AccessByID(LocalTokenID(old.ID)); own != nil {
			n := *old
			n.Account = own.User
			t.put(&n)
		}
	}
	v := t.view()
	losesMachine := func(user string) bool {
		return slices.ContainsFunc(v.closedTo(user), func(n *Node) bool { return !n.NoExec })
	}
	if t.meta.Rule == AccountOfPerson {
		t.meta.Shared = some(v.AllAccess(), func(a *Access) bool { return a.Role.Allows(Member) && losesMachine(a.User) }) ||
			some(v.People(), func(p *Person) bool { return !p.Removed && losesMachine(p.Name) })
	}
}
