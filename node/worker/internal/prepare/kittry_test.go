//go:build full

package prepare

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm/message"
)

// Trying a kit performs its program's imports in its own environment, without running the program.
func TestTryAKit(t *testing.T) {
	python := needs.Python(t, "sys")
	dir := t.TempDir()
	ran := filepath.Join(dir, "ran")
	env := append(os.Environ(), noBytecode+"=1")
	write(t, filepath.Join(dir, "parts", "__init__.py"), "")
	write(t, filepath.Join(dir, "parts", "model.py"), "import no_such_package\n")
	write(t, filepath.Join(dir, "good.py"), "import json\nimport parts\nopen('"+ran+"', 'w')\n")
	write(t, filepath.Join(dir, "bad.py"), "import json\nfrom parts import model\n")
	write(t, filepath.Join(dir, "main.py"), "from parts.model import x\n")
	write(t, filepath.Join(dir, "uv.lock"), "")
	for _, c := range []struct {
		name string
		kit  Kit
		want string // substring of the message; "" if it starts
	}{
		{"a checkout without a package", Kit{Dir: dir}, "No module named 'no_such_package'; on that machine, run: cd " + dir + " && uv sync"},
		{"no checkout", Kit{Dir: filepath.Join(dir, "gone")}, "gone has no main.py"},
		{"a command", Kit{Dir: dir, Command: []string{python, "{kit}/good.py", "--config", "{config}"}}, ""},
		{"a command without a package", Kit{Dir: dir, Command: []string{python, "-u", "{kit}/bad.py", "{config}"}}, "No module named 'no_such_package'; install it for " + python + " on that machine"},
		{"a module", Kit{Command: []string{python, "-m", "json.tool"}}, ""},
		{"a module that is not there", Kit{Command: []string{python, "-m", "no_such_package", "{config}"}}, "No module named 'no_such_package'"},
		{"another program", Kit{Command: []string{"sh", "-c", "exit 3"}}, ""},
		{"a program that is not there", Kit{Command: []string{"no-such-program", "train.py"}}, "program no-such-program not found"},
		{"an interpreter that is not there", Kit{Command: []string{dir + "/python3", "train.py"}}, "program " + dir + "/python3 not found"},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := c.kit.Try(t.Context(), nil, env)
			if (c.want == "" && !got.IsZero()) || !strings.Contains(got.String(), c.want) {
				t.Errorf("it says %q, want %q", got, c.want)
			}
			if c.want != "" && !strings.Contains(got.In(message.Korean), "없음") && !strings.Contains(got.In(message.Korean), "시작되지 않음") {
				t.Errorf("in Korean: %q", got.In(message.Korean))
			}
		})
	}
	if _, err := os.Stat(ran); err == nil {
		t.Error("the program itself has run")
	}
}

// Python is started the same way as for a training run, including through uv.
func TestTheTrialFitsTheKit(t *testing.T) {
	for want, kit := range map[string]Kit{
		"uv run --project /kit python -c TRY /kit/main.py": {Dir: "/kit", UV: true},
		"python3 -c TRY /kit/main.py":                      {Dir: "/kit"},
		"uv run --with rich python -c TRY /kit/main.py":    {Dir: "/kit", Command: []string{"uv", "run", "--with", "rich", "{kit}/main.py", "{config}"}},
		"conda run -n lab python -c TRY /kit/main.py":      {Dir: "/kit", Command: []string{"conda", "run", "-n", "lab", "python", "{kit}/main.py"}},
		"python3.11 -c TRY -m cvlabkit.train":              {Command: []string{"python3.11", "-m", "cvlabkit.train", "--config", "{config}"}},
		"":                                                 {Command: []string{"torchrun", "--nproc-per-node", "2", "train.py"}},
	} {
		words := slices.Clone(kit.trial())
		if i := slices.Index(words, kitTry); i >= 0 {
			words[i] = "TRY"
		}
		if got := strings.Join(words, " "); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
