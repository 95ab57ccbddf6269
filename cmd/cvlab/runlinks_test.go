//go:build full

package main

import (
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func TestLinksInsideARunAreFetched(t *testing.T) {
	t.Parallel()
	l := newLab(t, 1, "--cpu-slots", "1")
	m := l.machines[0]
	id := l.submit(m, api.AddRequest{Device: "cpu", Command: []string{"sh", "-c",
		`mkdir e1; echo weights > e1/model.ckpt; ln -s "$PWD/e1/model.ckpt" last.ckpt; ln -s e1 latest; ln -s /etc/passwd outside`}})
	l.waitStatus(m, id, fsm.Completed)
	if list := m.must("files", word(id)); !strings.Contains(list, "last.ckpt -> e1/model.ckpt") || !strings.Contains(list, "latest -> e1/") || strings.Contains(list, "outside") {
		t.Errorf("the list:\n%s", list)
	}
	into := filepath.Join(l.dir, "got")
	for _, name := range []string{"last.ckpt", "latest", "latest/model.ckpt"} {
		m.must("get", word(id), name, "-o", into)
	}
	if _, _, code := m.cvlab("get", word(id), "outside", "-o", into); code == 0 {
		t.Error("a link that leaves the run was followed")
	}
	want := map[string]string{"last.ckpt": "weights\n", "latest/model.ckpt": "weights\n", "model.ckpt": "weights\n"}
	if got := contents(l, into); !maps.Equal(got, want) {
		t.Errorf("downloaded %q", got)
	}
	m.must("run", "--no-code", "--gpus", "0", "--file", "last.ckpt="+word(id)+"/last.ckpt", "--file", "latest="+word(id)+"/latest", "--", "cat", "last.ckpt", "latest/model.ckpt")
	l.waitStatus(m, id+1, fsm.Completed)
}
