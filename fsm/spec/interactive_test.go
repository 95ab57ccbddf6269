package spec

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
)

// An interactive submission runs a shell unless it names a command, stops when idle, and is
// unchanged when rerun or copied.
func TestInteractive(t *testing.T) {
	for name, c := range map[string]struct {
		request Request
		command string
		limit   time.Duration
	}{
		"nothing else": {Request{Interactive: true}, "bash", 30 * time.Minute},
		"a command":    {Request{Interactive: true, Command: []string{"python"}, IdleLimit: Duration(2 * time.Hour)}, "python", 2 * time.Hour},
		"a config":     {Request{Config: "cvlab: {command: [ipython], interactive: true, idle_limit: 90m}\n"}, "ipython", 90 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			made, err := Make(c.request, nil)
			if err != nil {
				t.Fatal(err)
			}
			s := made.Spec
			if got := strings.Join(s.Command, " "); !s.Interactive || got != c.command || time.Duration(s.IdleLimit) != c.limit {
				t.Errorf("interactive %t, runs %q, limit %s", s.Interactive, got, time.Duration(s.IdleLimit))
			}
			again, err := Again(&s, 0, Request{})
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(s, again.Spec); diff != "" {
				t.Errorf("run again (-want +got):\n%s", diff)
			}
			text, err := Copy(&s)
			if err != nil {
				t.Fatal(err)
			}
			copied, err := Make(Request{Config: text}, nil)
			if err != nil {
				t.Fatalf("%v\n%s", err, text)
			}
			s.Config = text
			if diff := cmp.Diff(s, copied.Spec); diff != "" {
				t.Errorf("its copy (-want +got):\n%s", diff)
			}
		})
	}
}

func TestNotInteractive(t *testing.T) {
	for name, c := range map[string]struct {
		request Request
		key     string
	}{
		"several machines":      {Request{Interactive: true, Nodes: 2, GPUs: new(1)}, "cvlab.nodes"},
		"retries":               {Request{Interactive: true, Retries: new(1)}, "cvlab.retries"},
		"the limit of a batch":  {Request{Command: []string{"true"}, IdleLimit: Duration(time.Hour)}, "cvlab.idle_limit"},
		"too short for a hint":  {Request{Interactive: true, IdleLimit: Duration(time.Second)}, "idle_limit"},
		"a word that is no yes": {Request{Config: "cvlab: {command: bash, interactive: maybe}"}, "cvlab.interactive"},
	} {
		t.Run(name, func(t *testing.T) {
			made, err := Make(c.request, nil)
			bad, ok := asProblems(err)
			if !ok || bad.Problems[0].Key != c.key {
				t.Errorf("got %+v, %v; want a problem with %s", made, err, c.key)
			}
		})
	}
	if made, err := Make(Request{Command: []string{"true"}}, nil); err != nil || made.Spec.IdleLimit != fsm.Duration(0) {
		t.Errorf("a batch job got a limit for idling: %+v, %v", made, err)
	}
}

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
