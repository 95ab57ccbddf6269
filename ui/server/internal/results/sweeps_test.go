package results

import (
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

func TestSweepName(t *testing.T) {
	for name, want := range map[string]string{
		"resnet_{{lr}}_{{seed}}": "resnet", "resnet18_lr{{lr}}": "resnet18", "vit lr={{optim.lr}}": "vit",
		"simclr{{lr}}": "simclr", "lr_{{lr}}": "cats", "plain_lr": "plain_lr",
	} {
		if got := sweepName(&fsm.Experiment{Name: name, Project: "cats"}); got != want {
			t.Errorf("%q becomes %q, want %q", name, got, want)
		}
	}
}
