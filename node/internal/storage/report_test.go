package storage

import (
	"testing"

	"github.com/deveronica/cvlab/ui/api"
)

func TestAdviceNamesTheCause(t *testing.T) {
	for _, c := range []struct {
		want string
		disk api.DiskUse
	}{
		{"runs", api.DiskUse{RunFiles: 40, Copies: 15, Other: 45}},
		{"runs", api.DiskUse{RunFiles: 90, Other: 10, Datasets: 500}}, // the cache has its own disk
		{"copies", api.DiskUse{RunFiles: 10, Copies: 90}},
		{"caches", api.DiskUse{RunFiles: 40, Datasets: 30, Environments: 30}},
		{"other", api.DiskUse{RunFiles: 1, Other: 99, State: "full"}},
		{"inodes", api.DiskUse{RunFiles: 50, Free: 50, NoInodes: true}},
		{"unwritable", api.DiskUse{RunFiles: 50, Free: 50, State: "full"}},
	} {
		c.disk.Total = 100
		c.disk.Floor = 2
		if got := advise(&c.disk); got.Code() != "storage.cause_"+c.want {
			t.Errorf("%+v: %s, want the advice for %s", c.disk, got, c.want)
		}
	}
}
