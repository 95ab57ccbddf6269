package submit

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/ui/api"
)

func TestWhichDirectoryIsShipped(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOME", "/home/ana")
	for _, name := range []string{"train.py", "run.sh", "tool/__main__.py", "conf.yaml", "python"} {
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for command, want := range map[string]string{
		"python train.py": ".", "./run.sh": ".", "python -m tool --fast": ".", "train --config=conf.yaml": ".", "bash -c|cd . && python train.py": ".",
		"python /mnt/train.py": "", "nvidia-smi": "", "python -m http.server": "", "python": "", "echo ../train.py": "", "sh -c|sleep 5": "",
	} {
		words := strings.Fields(command)
		if before, script, is := strings.Cut(command, "|"); is {
			words = append(strings.Fields(before), script)
		}
		got, err := codeDir(&submitFlags{}, lookHere(api.AddRequest{Command: words}))
		if err != nil || got != want {
			t.Errorf("%s: ships %q, %v; want %q", command, got, err, want)
		}
		if got, err := codeDir(&submitFlags{noCode: true}, lookHere(api.AddRequest{Command: words})); got != "" || err != nil {
			t.Errorf("%s with --no-code: %q, %v", command, got, err)
		}
	}
	config := "lr: [0.1, 0.01]\ncvlab: {command: 'python train.py --lr {lr}'}\n"
	if got, err := codeDir(&submitFlags{}, lookHere(api.AddRequest{Config: config})); got != "." || err != nil {
		t.Errorf("a config with a command: %q, %v", got, err)
	}
	if got, err := codeDir(&submitFlags{}, lookHere(api.AddRequest{Config: "model: train.py\n"})); got != "" || err != nil {
		t.Errorf("a config of cvlab-kit: %q, %v", got, err)
	}
	cwd, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("HOME", cwd)
	if _, err := codeDir(&submitFlags{}, lookHere(api.AddRequest{Command: []string{"python", "train.py"}})); err == nil || !strings.Contains(err.Error(), cwd+"/train.py") {
		t.Errorf("a whole home directory: %v", err)
	}
}

func TestPathsOfPythonMeanTheSameInARun(t *testing.T) {
	t.Chdir(t.TempDir())
	cwd, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	if got, want := pythonPath("src:"+cwd+":/opt/lib", "."), "src:.:/opt/lib"; got != want {
		t.Errorf("with shipped code %s, want %s", got, want)
	}
	if got, want := pythonPath("src:/opt/lib", ""), cwd+"/src:/opt/lib"; got != want {
		t.Errorf("without %s, want %s", got, want)
	}
}
