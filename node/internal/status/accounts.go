package status

import (
	"os"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/localtoken"
	"github.com/deveronica/cvlab/ui/api"
)

// Accounts describes the accounts under which experiments run on this machine.
func Accounts(v fsm.View) api.Accounts {
	now := v.Accounts()
	a := api.Accounts{Rule: now.Rule, FirstID: now.IDs.First, LastID: now.IDs.Last, AllowSetuid: now.MayGain, Account: localtoken.Account()}
	a.Sentence = a.Codes.Say("sentence", AccountsMessage(a, os.Geteuid() == 0))
	return a
}

// AccountsMessage describes a for users; root reports whether the node runs as root.
func AccountsMessage(a api.Accounts, root bool) message.Message {
	switch {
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
	if os.Geteuid() != 0 || v.Version() < fsm.VersionOfAccounts || v.Accounts().Rule == fsm.AccountOfPerson {
		return nil
	}
	return []message.Message{message.New("cluster.accounts_advice")}
}
