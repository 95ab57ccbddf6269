//go:build full

package lab

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

func TestACutHostIsSilent(t *testing.T) {
	needs.Root(t)
	h, err := NewNetwork(t.Context(), 35, 2)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := h.Remove(); err != nil {
			t.Error(err)
		}
		if out, _ := exec.Command("ip", "link", "show").Output(); strings.Contains(string(out), h.bridge) {
			t.Errorf("left behind:\n%s", out)
		}
	})
	if !h.all[0].answers() || !h.all[1].answers() {
		t.Fatal("the hosts do not answer")
	}
	if err := h.all[0].Cut(t.Context()); err != nil {
		t.Fatal(err)
	}
	if h.all[0].answers() {
		t.Error("the host that was cut off answers")
	}
	if !h.all[1].answers() {
		t.Error("the other host was cut off too")
	}
	if err := h.all[0].Heal(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := processes.Until(t.Context(), "the host to respond again", func() (bool, error) { return h.all[0].answers(), nil }); err != nil {
		t.Error(err)
	}
}
