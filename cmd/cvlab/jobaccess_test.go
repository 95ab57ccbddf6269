//go:build full

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// A member's experiment runs on three machines, each time under the node's account, which has an
// administrator token. Its cvlab requests are still made as the member, even after its node has
// restarted and another node leads.
func TestExperimentsUseCvlabAsTheirPerson(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 3, "--sim-gpus", "1", "--cpu-slots", "4")
	m := l.machines[0]
	ana := newPerson(t, "CVLAB_SERVER_URL=http://"+m.HTTP, "CVLAB_TOKEN="+l.tokenOf("ana"))
	script := fmt.Sprintf(`set -e
said=%[1]s/$NODE_RANK
%[2]s run --no-code --device cpu --name early-$NODE_RANK -- true
%[2]s token create --user eve --role admin 2> $said.refused || echo $? >> $said.refused
touch $said.early
while [ ! -e %[1]s/go ]; do sleep 0.1; done
%[2]s run --no-code --device cpu --name late-$NODE_RANK -- true
env
`, l.witness, testProgram.path)
	out, errs, code := ana.cvlab("run", "--no-code", "--machines", "3", "--gpus", "1", "--name", "parent", "--", "sh", "-c", script)
	if code != 0 {
		t.Fatalf("run: exit code %d, %s%s", code, out, errs)
	}
	said := func(rank int, what string) string { return filepath.Join(l.witness, fmt.Sprint(rank, ".", what)) }
	l.eventually(60*time.Second, "all parts to have submitted", func() bool {
		for rank := range 3 {
			if _, err := os.Stat(said(rank, "early")); err != nil {
				return false
			}
		}
		return true
	})
	for rank := range 3 {
		text, err := os.ReadFile(said(rank, "refused"))
		l.must(err)
		if !strings.HasSuffix(string(text), fmt.Sprintln(exitNotAllowed)) || !strings.Contains(string(text), "admin") {
			t.Errorf("rank %d makes a token: %s", rank, text)
		}
	}

	leader, others := l.leader()
	leader.kill()
	l.eventually(30*time.Second, "another leader", func() bool {
		s, err := others[0].client().Cluster(t.Context())
		return err == nil && s.Leader != nil && s.Leader.Name != leader.Name
	})
	leader.restart()
	l.letGo()
	l.waitStatus(m, 1, fsm.Completed)

	list, err := m.client().Queue(t.Context(), api.QueueQuery{User: "ana"})
	l.must(err)
	names := map[string]bool{}
	for _, e := range list.Experiments {
		names[e.Name] = true
	}
	for rank := range 3 {
		for _, when := range []string{"early", "late"} {
			if name := fmt.Sprint(when, "-", rank); !names[name] {
				t.Errorf("ana has no experiment %s, but %v", name, names)
			}
		}
		output := m.must("logs", "1", "--rank", fmt.Sprint(rank))
		if !strings.Contains(output, "CVLAB_TOKEN_FILE=") || strings.Contains(output, "cvx_") {
			t.Errorf("rank %d shows the token with its environment, or has none:\n%s", rank, output)
		}
	}
	audit, err := client.Get[api.Audit](t.Context(), m.client(), "/api/audit", nil)
	l.must(err)
	by := 0
	for _, line := range audit.Entries {
		if line.What == "submit" && line.By == "ana" && line.Experiment == 1 {
			by++
		}
	}
	if by != 6 {
		t.Errorf("the audit has %d submissions by experiment 1 in ana's name, want 6", by)
	}
}
