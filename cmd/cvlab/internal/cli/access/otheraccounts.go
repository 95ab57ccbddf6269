package access

import (
	"context"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// OtherAccounts names the machines, other than the responding one, that ignore the rule "person"
// because their node does not run as root. It returns "" if none is known.
func OtherAccounts(ctx context.Context, ios *term.IO, c *client.Client, status api.ClusterStatus) string {
	list, _ := c.Devices(ctx) // the note is optional
	return otherAccounts(ios, list, status)
}

func otherAccounts(ios *term.IO, list []api.Device, status api.ClusterStatus) string {
	var shared []string
	for _, d := range list {
		if d.ID != status.Answered.ID && !d.NoExec && d.Account != "" && d.Account != "root" {
			shared = append(shared, "as "+d.Account+" on "+d.Name)
		}
	}
	if len(shared) == 0 || status.Accounts.Rule != fsm.AccountOfPerson {
		return ""
	}
	return ios.Text("cli.accounts_shared", "accounts", shared)
}
