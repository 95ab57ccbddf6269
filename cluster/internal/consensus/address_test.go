package consensus

import (
	"testing"

	"github.com/hashicorp/raft"
)

func TestRaftAddressesCarryTheID(t *testing.T) {
	id, hostport, err := splitAddress(address("abc", "[::1]:8001"))
	if err != nil || id != "abc" || hostport != "[::1]:8001" {
		t.Errorf("got %q %q %v", id, hostport, err)
	}
	for _, bad := range []string{"", "host:1", "@host:1", "id@"} {
		if _, _, err := splitAddress(raft.ServerAddress(bad)); err == nil {
			t.Errorf("address %q was accepted", bad)
		}
	}
}
