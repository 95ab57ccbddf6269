//go:build integration

package nodetest_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/ui/api"
	helpers "github.com/deveronica/cvlab/ui/api/python"
)

// Each script is asked to pause as epoch 3 begins, and waits at epoch 4. It must be paused there,
// be seen to resume, and end with the weights of a run in a terminal.
func TestRealFrameworksPause(t *testing.T) {
	python := filepath.Join(needs.Frameworks(t), "bin", "python")
	code := t.TempDir()
	fixture.Must(t, os.CopyFS(code, os.DirFS("../../cmd/cvlab/testdata/unmodified")))
	fixture.WriteFiles(t, code, map[string]string{"cvlab_run.py": helpers.Run})
	weights := regexp.MustCompile(`"weights": "\w+"`)
	for _, script := range []string{"plain.py", "with_lightning.py", "with_trainer.py"} {
		terminal := exec.CommandContext(t.Context(), python, filepath.Join(code, script))
		terminal.Dir = t.TempDir()
		terminal.Env = append(os.Environ(), "GATES="+t.TempDir(), "OMP_NUM_THREADS=1")
		out, err := terminal.CombinedOutput()
		want := string(weights.Find(out))
		if err != nil || want == "" {
			t.Fatalf("%s in a terminal: %v\n%s", script, err, out)
		}
		for _, argument := range []string{"", " helper"} {
			if script == "plain.py" && argument != "" {
				continue
			}
			t.Run(script+argument, func(t *testing.T) {
				l := newSharedLab(t, 24).sliced()
				fixture.WriteFiles(t, l.gates, map[string]string{"3": "", "4": ""})
				reach := func(epoch string) {
					until(t, "epoch "+epoch, func(context.Context) bool {
						begun, _ := os.ReadFile(filepath.Join(l.gates, "epochs")) // missing at first
						return slices.Contains(strings.Fields(string(begun)), epoch)
					})
				}
				long := l.submit("ana", "OMP_NUM_THREADS=1 exec "+python+" "+filepath.Join(code, script)+argument, resumable)
				reach("3")
				short := l.askForPause(long)
				fixture.Must(t, os.Remove(filepath.Join(l.gates, "3")))
				l.WaitStatus(short, fsm.Completed)
				fixture.Must(t, os.Remove(filepath.Join(l.gates, "4")))
				l.complete(long, fsm.ClassPaused)
				if output := l.Output(long); weights.FindString(output) != want {
					t.Errorf("want %s, got:\n%s", want, output)
				}
				if a := l.attempts(long)[1]; a.Verdict != fsm.VerdictResumed {
					t.Errorf("the verdict is %q: %s", a.Verdict, a.Evidence)
				}
			})
		}
	}
}

// TestRealFrameworksContinue runs the programs with the newest PyTorch, and with real frameworks.
func TestRealFrameworksContinue(t *testing.T) {
	python := filepath.Join(needs.Frameworks(t), "bin", "python")
	t.Run("programs", func(t *testing.T) { programsContinue(t, python) })
	lab := programLab{newSharedLab(t, 24), python}
	for framework, added := range map[string]string{"lightning": `epoch=2-step=6.ckpt`, "transformers": `out/checkpoint-3 `, "accelerate": `out/3,`} {
		t.Run(framework, func(t *testing.T) {
			l := lab.in(t)
			command := "real.py --use " + framework
			l.want(continuation{command, "", added, api.Resumed, eachOnce, 0}, l.undisturbed(command))
		})
	}
}
