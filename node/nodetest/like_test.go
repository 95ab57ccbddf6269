//go:build full

package nodetest_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// like runs a script in a shell like an experiment. It returns the shell and its output.
func (u *user) like(id uint64, device, script string) (api.Detail, string) {
	u.t.Helper()
	added, err := u.Like(u.t.Context(), id, api.LikeRequest{Command: []string{"sh", "-c", script}, Device: device})
	if err != nil {
		u.t.Fatal(err)
	}
	d := u.await(added.Experiments[0].ID)
	output := strings.ReplaceAll(u.m.Output(d.ID), "\r\n", "\n")
	if d.Status != fsm.Completed {
		u.t.Fatalf("the shell like %d is %s (%s) and printed:\n%s", id, d.Status, d.Message, output)
	}
	for _, w := range added.Warnings {
		output += "warning: " + w.Message + "\n"
	}
	return d, output
}

func wantLines(t *testing.T, output string, lines ...string) {
	t.Helper()
	for _, line := range lines {
		if !slices.Contains(strings.Split(output, "\n"), line) {
			t.Errorf("the output lacks the line %q:\n%s", line, output)
		}
	}
}

// crashing saves a checkpoint with its absolute path, a secret and metrics, and fails the first
// time.
const crashing = `[ ! -e out/best.pt ] || { echo "resumed with lr $1"; exit 0; }
mkdir out; echo weights > out/best.pt; touch -d 2020-02-03 out/best.pt; echo "$PWD/out/best.pt" > out/path
echo "key $2" > out/args; printf 'step,loss\n1,0.5\n' > metrics.csv; echo changed > notes.txt; exit 3
`

func TestAShellLikeAnEarlierRun(t *testing.T) {
	needs.Root(t) // for the mount at the original's path
	l := nodetest.Start(t, 2)
	m := l.Nodes[0]
	ana, bob := newUser(t, m, "ana", fsm.Member), newUser(t, m, "bob", fsm.Member)
	data := curator{t, ana.Client}
	data.add("pets", data.fill("cat", 3))
	const secret = "s3cret1A2b3C4d5E6f"
	added, err := ana.Add(t.Context(), api.AddRequest{
		Config: "lr: [0.1, 0.01]\ncvlab: {command: [sh, train.sh, '{lr}', --api-key=" + secret + "], retries: 0, time_limit: 1h, env: {MODE: fast}}\n", Device: "m1:0",
		Code: ship(t, ana.Client, "", map[string]string{"train.sh": crashing, "notes.txt": "shipped\n"}), Datasets: []string{"pets"},
	})
	data.must(err)
	run := ana.await(added.Experiments[1].ID)
	if run.Status != fsm.Failed {
		t.Fatalf("the original is %s", run.Status)
	}

	var shell api.Detail
	for _, machine := range []string{"m2", "m1"} {
		var output string
		shell, output = ana.like(run.ID, machine+":0", `echo "on $CVLAB_NODE in $PWD, $MODE, $(cat data/pets/data.bin), $(grep ^lr ../config.yaml)"
			cat notes.txt; date -r out/best.pt +%F; eval "$CVLAB_ORIGINAL_COMMAND"
			echo overwritten > "$(cat out/path)"; echo "copy: $(cat out/best.pt)"; echo more >> out/args`)
		wantLines(t, output, fmt.Sprintf("on %s in %s/code, fast, cat, lr: 0.01", machine, run.WorkDir), "changed", "2020-02-03",
			"resumed with lr 0.01", "copy: overwritten", fmt.Sprintf("cvlab: this shell has a copy of the files of run %d, attempt 1", run.ID))
		if got := ana.file(run.ID, "code/out/best.pt"); got != "weights\n" {
			t.Errorf("after a shell on %s, the original's checkpoint is %q", machine, got)
		}
	}
	if shell.Like != run.ID || shell.Spec.TimeLimit != 0 || len(shell.Metrics) > 0 {
		t.Errorf("the shell is like %d, with the time limit %v and the metrics %v", shell.Like, shell.Spec.TimeLimit, shell.Metrics)
	}

	t.Run("a shell keeps only what it changed", func(t *testing.T) {
		page, err := ana.Files(t.Context(), client.FilesQuery{ID: shell.ID})
		data.must(err)
		var kept []string
		for _, f := range page.Files {
			if strings.HasPrefix(f.Path, "code/") {
				kept = append(kept, f.Path)
			}
		}
		if slices.Sort(kept); !slices.Equal(kept, []string{"code/out/args", "code/out/best.pt"}) {
			t.Errorf("the shell kept %q", kept)
		}
	})
	t.Run("the original's secrets stay masked in the copies", func(t *testing.T) {
		if got := bob.file(shell.ID, "code/out/args"); strings.Contains(got, secret) || !strings.HasSuffix(got, "\nmore\n") {
			t.Errorf("another user reads %q", got)
		}
	})
	t.Run("a shell like a shell has the files of both", func(t *testing.T) {
		_, output := ana.like(shell.ID, "m2:0", `cat notes.txt "$(cat out/path)"; eval "$CVLAB_ORIGINAL_COMMAND"`)
		wantLines(t, output, "changed", "overwritten", "resumed with lr 0.01")
	})
}

func TestAShellLikeAnotherUsersRunHasNoFiles(t *testing.T) {
	m := nodetest.Start(t, 1).Nodes[0]
	ana, bob := newUser(t, m, "ana", fsm.Member), newUser(t, m, "bob", fsm.Member)
	run := ana.run(api.AddRequest{Command: []string{"sh", "train.sh"}, Code: ship(t, ana.Client, "", map[string]string{"train.sh": "echo x > private"})})
	const look = `echo "sees $(echo *) [$CVLAB_ORIGINAL_COMMAND]"`
	bob.wantStatus(http.StatusForbidden, "POST", api.QueuePath(run.ID, "/like"), "")
	ana.wantStatus(http.StatusOK, "PATCH", "/api/projects/default", `{"share_code": true}`)
	_, output := bob.like(run.ID, "", look)
	wantLines(t, output, "sees train.sh []", "warning: the files of run 1 are copied only for its owner, ana")

	shell, output := ana.like(run.ID, "", look)
	wantLines(t, output, "sees private train.sh [sh train.sh]")
	again, err := bob.Rerun(t.Context(), shell.ID, api.RerunRequest{})
	if err != nil {
		t.Fatal(err)
	}
	wantLines(t, strings.ReplaceAll(m.Output(bob.await(again.Experiments[0].ID).ID), "\r", ""), "sees train.sh []")

	for body, want := range map[string]int{`{"set": ["lr=1"]}`: http.StatusBadRequest, `{"nodes": 2}`: http.StatusUnprocessableEntity, `{"memory": "much"}`: http.StatusUnprocessableEntity} {
		if status, response := ana.request("POST", api.QueuePath(run.ID, "/like"), body); status != want {
			t.Errorf("%s: %d %s, want %d", body, status, response, want)
		}
	}
}

// Without mounts, the shell has its own path. It also gets a submitted script.
func TestAShellWithoutTheOriginalsPath(t *testing.T) {
	m := nodetest.Start(t, 1, func(_ int, o *node.Options) {
		o.Supervisor = append([]string{"/bin/sh", "-c", `[ "$1" != --stage ] && exec "$0" supervise "$@"`}, os.Args[0])
	}).Nodes[0]
	ana := newUser(t, m, "ana", fsm.Member)
	run := ana.run(api.AddRequest{Script: "#!/bin/sh\necho line >> log; echo \"$(grep -c line log) lines\"\n"})
	_, output := ana.like(run.ID, "", `eval "$CVLAB_ORIGINAL_COMMAND"`)
	wantLines(t, output, "2 lines")
	if !strings.Contains(output, "cannot use the path "+filepath.Join(m.DataDir(), "runs/1/work")) || ana.file(run.ID, "log") != "line\n" {
		t.Errorf("the shell printed %q, and the original has %q", output, ana.file(run.ID, "log"))
	}
}
