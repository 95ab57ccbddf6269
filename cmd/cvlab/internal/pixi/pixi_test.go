package pixi

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// fakePixi responds in the formats of pixi 0.69.
const fakePixi = `#!/bin/sh
case $1 in
task) echo '[{"environment": "gpu", "features": [{"tasks": [{"name": "prep", "description": "Prepare"}, {"name": "train", "cwd": "sub", "env": {"LR": "0.1"}}]}]}]' ;;
run) printf '🌵 Dry-run mode enabled\n\n✨ Pixi task (prep in gpu): test -z "$FAIL": (Prepare)\n\n✨ Pixi task (train in gpu): printf "[%%s]" ${PWD##*/} $LR\n' >&2 ;;
esac
`

func TestTranslateScript(t *testing.T) {
	root := t.TempDir()
	program := filepath.Join(root, "sub", "pixi")
	if err := os.Mkdir(filepath.Dir(program), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(program, []byte(fakePixi), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PIXI_EXE", program)
	t.Setenv("PIXI_PROJECT_ROOT", root)
	t.Setenv("PIXI_ENVIRONMENT_NAME", "")
	for script, want := range map[string]string{
		`pixi run echo "a  b" && pixi run --frozen echo c`: "default: a  b\nc",
		`pixi run -e gpu echo pixi run`:                    "gpu: pixi run",
		`x=y; pixi run train "a b" $x`:                     "gpu: [sub][0.1][a b][y]",
		`FAIL=1 pixi run train || echo failed`:             "gpu: failed",
		`pixi run train; pixi run echo`:                    "it uses the environments gpu and default; submit a run for each",
		`pixi run $TASK`:                                   "the meaning of $TASK depends on the shell; write it out",
		`pixi run --new train`:                             "unknown flag: --new",
	} {
		var p Project
		var out []byte
		translated, err := p.TranslateScript(t.Context(), script)
		if err == nil {
			out, err = exec.Command("bash", "-c", translated).CombinedOutput()
		}
		got := p.Environment + ": " + strings.TrimSpace(string(out))
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s became %s, with the result %q; want %q", script, translated, got, want)
		}
	}
}
