package trainings

import (
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

func TestIsScript(t *testing.T) {
	for command, want := range map[string]bool{
		"./job.sh": true, "bash job": true, "env A=1 ./train": true, "uv run sh x": true, "python x.py | tee log": true, "python x.py; echo done": true,
		"python3 x.py --hook y.sh": false, "cd a && python x.py 2>&1": false, "./x.py": false, "yolo train": false, ".venv/bin/yolo": false,
	} {
		for _, s := range []*fsm.Spec{{Shell: command}, {Command: []string{"bash", "-lc", command}}} {
			if got := IsScript(s); got != want {
				t.Errorf("%q %q: got %v, want %v", s.Shell, s.Command, got, want)
			}
		}
	}
}
