//go:build full

package main

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func TestResultsNameTheirSourceAndGuess(t *testing.T) {
	t.Parallel()
	l := newLab(t, 1)
	m := l.machines[0]
	says := func(args string, parts ...string) string {
		t.Helper()
		out, errs, _ := m.cvlab(strings.Fields(args)...)
		for _, part := range parts {
			if !strings.Contains(out+errs, part) {
				t.Errorf("%q is missing in cvlab %s:\n%s%s", part, args, out, errs)
			}
		}
		return out + errs
	}
	run := func(id, project, script string) {
		t.Helper()
		m.must("run", "--project", project, "--", "sh", "-c", script)
		m.must("wait", id)
	}

	const stuck = `for i in 1 2 3; do echo "epoch $i loss=0.$((9-i)) val_acc=0.1"; done`
	run("1", "p", "echo starting; "+stuck)
	says("show 1", "best loss 0.6 at epoch 3 (fallback", "line 4 of the output", "epoch 3 loss=0.6 val_acc=0.1", "val_acc was not taken", "cvlab project set p --metric")
	says("show 1 --json", `"fallback": true`, `"line": 4`)
	says("metrics 1", "line 4 of the output", "is a fallback")
	says("table --project p", "is a fallback")

	// Another run shows that the accuracy was only stuck.
	run("2", "p", `printf 'epoch,val_acc\n1,0.2\n2,0.4\n' > log.csv`)
	says("show 1", "best val_acc 0.1 at epoch 1\n", "line 2 of the output", "val_acc is a guess")
	says("show 2", "best val_acc 0.4", "log.csv")
	m.must("project", "set", "p", "--metric", "loss")
	if out := says("show 1", "best loss 0.6"); strings.Contains(out, "fallback") || strings.Contains(out, "guess") {
		t.Errorf("a chosen goal is called a guess:\n%s", out)
	}

	// Each trial is worse than those before it, and the last one keeps running.
	script := `echo "epoch 1/9 loss=$CVLAB_EXPERIMENT.5"; [ $CVLAB_EXPERIMENT = 5 ] || exit 0; exec sleep 600`
	m.must("run", "--project", "s", "--max-parallel", "1", "--search", "method=random", "--search", "stop=median", "--search", "first_check=1",
		"--search", "ranges.x=[1, 2, 3]", "--", "sh", "-c", script, "{x}")
	l.eventually(time.Minute, "the check of the third trial", func() bool {
		var got api.SearchAnswer
		err := json.Unmarshal([]byte(m.must("search", "3", "--json")), &got)
		return err == nil && got.Search.Checks[0].Reached == 3
	})
	if out := says("show 5", "running"); strings.Contains(out, "Stopped early") {
		t.Errorf("a trial was stopped on a fallback:\n%s", out)
	}
	says("search 3", "a fallback to a training metric", "only when a trial diverges", "cvlab project set s --metric loss")
	says("sweep 3", "is a fallback", "No trial is stopped")
	m.must("cancel", "5")
	m.cvlab("wait", "5")

	// Other users see the line as they would see it in the log.
	const secret = "hf_abcdefghijklmnop"
	m.must("run", "--project", "p", "--env", "HF_TOKEN="+secret, "--", "sh", "-c", `echo "epoch 1 loss=0.5 by $HF_TOKEN"`)
	m.must("wait", "6")
	bob, err := client.New(client.Options{URL: "http://" + m.HTTP, Token: l.tokenOf("bob")})
	l.must(err)
	d, err := bob.Get(t.Context(), 6)
	l.must(err)
	if text := d.Result.Source.Text; !strings.HasPrefix(text, "epoch 1 loss=0.5 by ") || strings.Contains(text, secret) {
		t.Errorf("another user reads %q", text)
	}
}
