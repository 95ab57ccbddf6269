package access

import (
	"context"
	"fmt"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// OtherAccounts names the machines, other than the responding one, that ignore the rule "person"
// because their node does not run as root. It returns "" if none is known.
func OtherAccounts(ctx context.Context, c *client.Client, status api.ClusterStatus) string {
	list, _ := c.Devices(ctx) // the note is optional
	return otherAccounts(list, status)
}

func otherAccounts(list []api.Device, status api.ClusterStatus) string {
	var shared []string
	for _, d := range list {
		if d.ID != status.Answered.ID && !d.NoExec && d.Account != "" && d.Account != "root" {
			shared = append(shared, "as "+d.Account+" on "+d.Name)
		}
	}
	if len(shared) == 0 || status.Accounts.Rule != fsm.AccountOfPerson {
		return ""
	}
	return fmt.Sprintf("All runs still start %s. To convert a machine, run there: sudo $(command -v cvlab) install --account root", strings.Join(shared, ", "))
}
