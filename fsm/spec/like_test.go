package spec

import (
	"slices"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

func TestLike(t *testing.T) {
	old, err := Make(Request{Config: `lr: [0.1, 0.01]
cvlab: {command: "python train.py {lr}", gpus: 2, nodes: 3, cpus: 4, memory: 8G, retries: 2, priority: high, time_limit: 3d, on_stall: restart, environment: vit}
`}, nil)
	if err != nil {
		t.Fatal(err)
	}
	made, err := Like(&old.Spec, 1, Request{GPUs: new(1)})
	if err != nil {
		t.Fatal(err)
	}
	s := &made.Spec
	if !s.Interactive || s.IdleLimit == 0 || !slices.Equal(s.Command, []string{"bash"}) || s.Shell != "" || s.Count() != 1 {
		t.Errorf("not a single shell: %+v", s)
	}
	if s.Device.Count != 1 || s.Device.Nodes != 0 || s.CPUs != 4 || s.Memory != 8<<30 || s.Environment != "vit" {
		t.Errorf("wrong resources or environment: %+v", s)
	}
	if s.Retries != 0 || s.Priority != fsm.Normal || s.TimeLimit != 0 || s.OnStall != "" {
		t.Errorf("the original's queueing was kept: %+v", s)
	}

	s.Like = 17
	again, err := Again(s, 0, Request{})
	if err != nil || !slices.Equal(again.Spec.Command, s.Command) || again.Spec.Shell != "" || again.Spec.Like != 17 {
		t.Errorf("a rerun of the shell is %+v (%v)", again, err)
	}
}
