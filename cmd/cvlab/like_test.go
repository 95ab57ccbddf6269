//go:build full

package main

import (
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

func TestShellLikeFromATerminal(t *testing.T) {
	t.Parallel()
	newLab(t, 1, "--cpu-slots", "4").machines[0].runCases(t, []terminalCase{{
		name: "the submitted code and the run's files",
		script: `mkdir project; cd project; put train.sh 'echo "submitted $1"; echo weights > best.pt; exit 3'; commit
id=$(hold -- sh train.sh 'two words'); cvlab release $id >&2; cvlab wait $id >&2 || true; put train.sh 'echo "edited $1"'
cvlab shell --like $id -- sh -c 'cat best.pt; eval "$CVLAB_ORIGINAL_COMMAND"; exit 7' >../shown || echo "exit $?"
tr -d '\r' <../shown | grep -v '^cvlab: '
cvlab shell --like $id --code . -- sh train.sh code | grep -o 'edited code'
cvlab shell --like 999 || true; cvlab shell --like $id 5 || true`,
		want:  "exit 7\nweights\nsubmitted two words\nedited code\n",
		notes: []string{"999", "-- followed by a command"},
	}})
}

func TestShellLikeFromPython(t *testing.T) {
	t.Parallel()
	python := needs.Python(t, "json")
	newLab(t, 1, "--cpu-slots", "2").machines[0].runCases(t, []terminalCase{{
		name: "like and exec",
		script: `cvlab example client > cvlab_client.py; $PYTHON -c 'from cvlab_client import Lab
run = Lab().submit(["sh", "-c", "echo weights > best.pt; exit 3"], device="cpu").wait()
shell = run.like(command=["cat"]).wait_started()
done = shell.exec("cat best.pt -; exit 4", input="typed")
print(done.returncode, done.stdout.split(), shell.stalled, all(r["node"] == "m1" for r in run.resources))
print(shell.cancel().wait().status)'`,
		want: "4 ['weights', 'typed'] False True\ncancelled\n",
	}}, "PYTHON="+python)
}
