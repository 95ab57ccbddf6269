//go:build full

package container

import (
	"math"
	"strings"
	"testing"
)

func TestLimitOptions(t *testing.T) {
	for _, c := range []struct {
		plan Plan
		want string
	}{
		{Plan{Runtime: Runtime{Kind: Docker}}, ""},
		{Plan{Runtime: Runtime{Kind: Docker}, CPUShares: 512}, "--cpu-shares 512"},
		{Plan{Runtime: Runtime{Kind: Docker}, Memory: 1 << 30}, "--memory 1073741824 --memory-swap 1073741824"},
		{Plan{Runtime: Runtime{Kind: Podman}, CPUShares: 512, Memory: 1 << 30}, ""},
	} {
		if got := strings.Join(c.plan.limitOptions(), " "); got != c.want {
			t.Errorf("%+v: got %q, want %q", c.plan, got, c.want)
		}
	}
}

func TestMemlockOptions(t *testing.T) {
	for limit, want := range map[uint64]string{math.MaxUint64: "--ulimit memlock=-1", 8 << 20: ""} {
		if got := strings.Join(memlockOptions(limit), " "); got != want {
			t.Errorf("limit %d: got %q, want %q", limit, got, want)
		}
	}
}
