//go:build full

package main

import (
	"strings"
	"testing"
)

func TestAccountsFromTheCommandLine(t *testing.T) {
	m := newLab(t, 1, "--sim-gpus", "1").machines[0]
	for _, c := range []struct {
		args string
		want string // substring of the output
		code int
	}{
		{"cluster accounts", "all runs ", 0},
		{"cluster accounts everybody", `"person" or "node"`, 2},
		{"cluster accounts --ids 5", "FIRST-LAST", 2},
		{"cluster accounts --ids 100000-200000", "containers", 1},
		{"cluster accounts person --ids 2100000000-2100000999 --allow-setuid", "", 0},
		{"cluster accounts --json", `"last_id": 2100000999`, 0},
		{"cluster", "accounts ", 0},
		{"user account ana kim.ana", "has no tokens or runs", 1},
		{"token create --user ana", "cvu_", 0},
		{"user account ana", "Missing Unix account name", 2},
		{"user account ana 0", "not a valid Unix account name", 1},
		{"user account ana kim.ana", "use the account kim.ana", 0},
		{"user list --json", `"account": "kim.ana"`, 0},
		{"user invite ana", "cvlab user invite ana --again", 1},
		{"user invite bob --role boss", "viewer, member or admin", 2},
		{"user invite bob --role viewer --ttl 2d", "/login?code=cvl_", 0},
		{"user list --json", `"status": "invited"`, 0},
		{"user role bob Administrator", "bob now has the admin role", 0},
		{"user role stranger admin", "cvlab user list", 1},
		{"user remove ana --dry-run", "revoke 1 token and 0 browser sessions", 0},
		{"user sign-in ana kim2031", "cvlab user bind ana SUBJECT", 1},
		{"user sign-in ana ana@uni.example", "is bound to ana", 0},
		{"user list", "ana@uni.example", 0},
		{"user bind ana 17", "cvlab cluster sign-in set", 1},
		{"user unbind ana", "no longer bound", 0},
		{"token list", "PARENT", 0},
		{"user remove", "Missing user name", 2},
		{"user remove stranger", "cvlab user list", 1},
		{"user remove ana", "removed ana", 0},
		{"user remove ana --json", `"running": []`, 0},
		{"cluster accounts node --allow-setuid=false", "all runs ", 0},
	} {
		out, errs, code := m.cvlab(strings.Fields(c.args)...)
		if code != c.code || !strings.Contains(out+errs, c.want) {
			t.Errorf("cvlab %s: exit code %d, want %d and %q in\n%s%s", c.args, code, c.code, c.want, out, errs)
		}
	}
}
