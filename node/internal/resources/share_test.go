package resources

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/deveronica/cvlab/fsm"
)

const gib = 1 << 30

func TestShares(t *testing.T) {
	n := &fsm.Node{CPUSlots: 4, GPUs: []fsm.GPU{{UUID: "a", Memory: 24 * gib}, {UUID: "b"}, {UUID: "c"}, {UUID: "d"}}}
	gpus := func(uuids ...string) Claim { return ClaimOf(n, uuids, 0, fsm.Resources{}) }
	reserve := func(cpus int, memory uint64) Claim {
		return ClaimOf(n, []string{"d"}, 0, fsm.Resources{CPUs: cpus, Memory: memory})
	}
	for name, c := range map[string]struct {
		claims []Claim
		want   []Share
	}{
		"by GPUs":                 {[]Claim{gpus("a"), gpus("b", "c")}, []Share{{9, 18 * gib}, {18, 36 * gib}}},
		"part of a GPU":           {[]Claim{ClaimOf(n, []string{"a"}, 12*gib, fsm.Resources{})}, []Share{{4.5, 9 * gib}}},
		"CPU slot":                {[]Claim{gpus()}, []Share{{4.5, 9 * gib}}},
		"more than the machine":   {[]Claim{gpus("a", "b", "c", "d"), gpus()}, []Share{{32, 64 * gib}, {4, 8 * gib}}},
		"small reservation":       {[]Claim{reserve(1, gib), gpus("a")}, []Share{{1, gib}, {9, 18 * gib}}},
		"large reservation":       {[]Claim{reserve(30, 0), gpus("a"), gpus("b", "c")}, []Share{{30, 18 * gib}, {2, 18 * gib}, {4, 36 * gib}}},
		"everything is reserved":  {[]Claim{reserve(36, 72*gib), gpus("a")}, []Share{{36, 72 * gib}, {minCPUs, minMemory}}},
		"the capacity has shrunk": {[]Claim{reserve(40, 80*gib), gpus("a")}, []Share{{40, 80 * gib}, {minCPUs, minMemory}}},
	} {
		got := Shares(fsm.Resources{CPUs: 36, Memory: 72 * gib}, c.claims)
		nearly := cmp.Comparer(func(a, b uint64) bool { return max(a, b)-min(a, b) <= 1 })
		if diff := cmp.Diff(c.want, got, nearly, cmpopts.EquateApprox(0, 1e-9)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestOffered(t *testing.T) {
	for _, c := range []struct{ total, setting, want uint64 }{
		{gib, 0, gib * 3 / 4},
		{4 * gib, 0, gib * 7 / 2},
		{64*gib + 4096, 0, 60 * gib},
		{512 * gib, 0, 504 * gib},
		{64 * gib, 2 * gib, 2 * gib},
		{64 * gib, 100 * gib, 64 * gib},
	} {
		if got := offered(c.total, c.setting); got != c.want {
			t.Errorf("offered(%d, %d) = %d, want %d", c.total, c.setting, got, c.want)
		}
	}
}
