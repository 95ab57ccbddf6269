package status

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/localtoken"
	"github.com/deveronica/cvlab/ui/api"
)

// Accounts describes the accounts under which experiments run on this machine.
func Accounts(v fsm.View) api.Accounts {
	now := v.Accounts()
	a := api.Accounts{Rule: now.Rule, FirstID: now.IDs.First, LastID: now.IDs.Last, AllowSetuid: now.MayGain, AllowShared: now.Shared, Account: localtoken.Account()}
	a.Sentence = a.Codes.Say("sentence", AccountsMessage(a, os.Geteuid() == 0))
	return a
}

// AccountsMessage describes a for users; root reports whether the node runs as root.
func AccountsMessage(a api.Accounts, root bool) message.Message {
	switch {
	case !root && !a.AllowShared:
		return message.New("cluster.accounts_own", "account", a.Account)
	case !root:
		return message.New("cluster.accounts_user", "account", a.Account)
	case a.Rule == fsm.AccountOfPerson:
		return message.New("cluster.accounts_person")
	}
	return message.New("cluster.accounts_root")
}

// AccountsAdvice suggests the command that removes root privileges from members' experiments, if
// they currently have them.
func AccountsAdvice(v fsm.View) []message.Message {
	if os.Geteuid() != 0 || v.Accounts().Rule == fsm.AccountOfPerson {
		return nil
	}
	return []message.Message{message.New("cluster.accounts_advice")}
}

// mixedAccounts returns the machines on which all experiments share the node's account while those
// on other machines run as their users, by that account. accountOf returns a node's account, or ""
// if it is unknown.
func mixedAccounts(v fsm.View, accountOf func(node string) string) map[string][]*fsm.Node {
	shared := map[string][]*fsm.Node{}
	for n := range v.Nodes() {
		if account := accountOf(n.ID); account != "" && !n.NoExec {
			shared[account] = append(shared[account], n)
		}
	}
	if v.Accounts().Rule != fsm.AccountOfPerson || shared["root"] == nil {
		return nil
	}
	delete(shared, "root")
	return shared
}

// mixedAdvice describes machines that mixedAccounts has returned, and how to convert them.
func mixedAdvice(account string, nodes ...*fsm.Node) message.Message {
	var names []string
	for _, n := range nodes {
		names = append(names, n.Name)
	}
	slices.Sort(names)
	return message.New("doctor.accounts_advice", "problem", message.New("doctor.accounts_mixed", "node", strings.Join(names, ", "), "account", account))
}

// tellMixedAccounts adds a warning to the devices that mixedAccounts returns.
func tellMixedAccounts(v fsm.View, devices []api.Device) {
	byID := map[string]*api.Device{}
	for i := range devices {
		byID[devices[i].ID] = &devices[i]
	}
	for account, nodes := range mixedAccounts(v, func(id string) string { return byID[id].Account }) {
		for _, n := range nodes {
			d := byID[n.ID]
			d.Warnings = append(d.Warnings, d.Codes.Say(fmt.Sprintf("warnings.%d", len(d.Warnings)), mixedAdvice(account, n)))
		}
	}
}
