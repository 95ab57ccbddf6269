package access

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func TestOtherAccounts(t *testing.T) {
	var status api.ClusterStatus
	status.Answered.ID = "1"
	status.Accounts.Rule = fsm.AccountOfPerson
	list := []api.Device{
		{ID: "1", Name: "here", Account: "adm"},
		{ID: "2", Name: "converted", Account: "root"},
		{ID: "3", Name: "older"},
		{ID: "4", Name: "voter", Account: "adm", NoExec: true},
	}
	if got := otherAccounts(list, status); got != "" {
		t.Errorf("no other machine shares an account, but the note is %q", got)
	}
	list = append(list, api.Device{ID: "5", Name: "gpu5", Account: "adm"}, api.Device{ID: "6", Name: "gpu6", Account: "lab"})
	if got := otherAccounts(list, status); !strings.Contains(got, "start as adm on gpu5, as lab on gpu6. ") || !strings.HasSuffix(got, "--account root") {
		t.Errorf("the note is %q", got)
	}
}
