package submit

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/ui/api"
)

func TestEnvironmentsToSnapshot(t *testing.T) {
	home := t.TempDir()
	base := home + "/conda"
	vision := home + "/conda/envs/vision"
	venv := home + "/project/.venv"
	for _, name := range []string{base + "/conda-meta/history", base + "/condabin/conda", vision + "/conda-meta/history", venv + "/pyvenv.cfg"} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, nil, 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(home + "/project")
	t.Setenv("HOME", home)
	t.Setenv("CONDA_EXE", base+"/bin/conda")
	t.Setenv("VIRTUAL_ENV", venv)
	for _, c := range []struct {
		command string
		request api.AddRequest
		want    []string
	}{
		{"python a.py", api.AddRequest{Environment: venv, ActiveEnvironments: []string{base, vision}}, []string{venv, vision}},
		{"python a.py", api.AddRequest{Environment: base}, []string{base}},
		{"nvidia-smi", api.AddRequest{ActiveEnvironments: []string{base, "/on/a/laptop"}}, nil},
		{"job.sh", api.AddRequest{Script: "python a.py", ActiveEnvironments: []string{base}}, []string{base}},
		{"job.sh", api.AddRequest{Script: "conda activate vision\n# conda activate old"}, []string{vision, base}},
		{"job.sh", api.AddRequest{Script: "source ~/conda/bin/activate vision"}, []string{vision, base}},
		{"job.sh", api.AddRequest{Script: "conda activate missing"}, []string{base}},
		{"job.sh", api.AddRequest{Script: ". .venv/bin/activate && python a.py"}, []string{venv}},
		{"python a.py --mode activate vision", api.AddRequest{}, nil},
		{"uv run a.py", api.AddRequest{ActiveEnvironments: []string{venv}}, nil},
		{"python a.py", api.AddRequest{Environment: venv, Image: "python"}, nil},
	} {
		got := environmentsToSnapshot(&submitFlags{}, c.request, submittedCommand{words: strings.Fields(c.command)})
		if !slices.Equal(got, c.want) {
			t.Errorf("%s with script %q: got %q, want %q", c.command, c.request.Script, got, c.want)
		}
	}
}
