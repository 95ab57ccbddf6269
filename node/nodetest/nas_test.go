//go:build full

package nodetest_test

import (
	"context"
	"os"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/nas"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
)

func TestALabWithAFileServerAndDocker(t *testing.T) {
	t.Parallel()
	export, bin := t.TempDir(), t.TempDir()
	fixture.Must(t, os.Symlink("/bin/true", bin+"/docker"))
	fixture.WriteFiles(t, export, map[string]string{"pets/data.bin": "cat", "env/conda-meta/history": ""})
	server := nas.Mount(t, export)
	lab := nodetest.Start(t, 2)
	m := lab.Nodes[1]
	c := curator{t, m.Client()}
	submit := func(r api.AddRequest) uint64 {
		r.Command, r.Datasets = []string{"/bin/sh", "-c", "docker compose up && /bin/cat data/pets/data.bin"}, []string{"pets"}
		r.Env = map[string]string{"PATH": bin + ":/bin"}
		added, err := c.Add(t.Context(), r)
		c.must(err)
		return added.Experiments[0].ID
	}

	c.add("pets", server.Dir+"/pets")
	opened := server.Opened.Load()
	submit(api.AddRequest{Device: "m2", Hold: true})
	until(t, "the adoption", func(context.Context) bool { return c.holder("pets", "m2").Original })
	if n := server.Opened.Load() - opened; n > 0 {
		t.Errorf("the adoption opened %d files", n)
	}

	c.sync("pets")
	until(t, "the local copy", func(context.Context) bool { return !c.holder("pets", "m2").Syncing })
	if h := c.holder("pets", "m2"); h.Original || len(copiesOn(m)) != 1 {
		t.Fatalf("after a sync, m2 has %+v and %v", h, copiesOn(m))
	}

	id := submit(api.AddRequest{Device: "m2", Environment: "m1:" + server.Dir + "/env"})
	m.WaitStatus(id, fsm.Completed)
	if out := m.Output(id); !strings.Contains(out, "--image") {
		t.Errorf("no warning about docker compose in %q", out)
	}
	for _, in := range m.View().Spec(m.View().Experiment(id)).Inputs {
		if h := m.View().Tree(in.Tree).Holder(m.ID()); h.Original {
			t.Errorf("m2 uses the %s on the server", in.Kind)
		}
	}

	server.Down.Store(true)
	id = submit(api.AddRequest{Device: "m1"})
	until(t, "why to name the mount", func(ctx context.Context) bool {
		why, err := c.Why(ctx, id)
		return err == nil && strings.Contains(why.Sentence, server.Dir)
	})
	m.WaitStatus(submit(api.AddRequest{Device: "m2"}), fsm.Completed) // from the local copy
	if m.WaitStatus(id, fsm.Pending); c.holder("pets", "m1").State != api.HolderComplete {
		t.Errorf("during the outage, m1 has %+v", c.holder("pets", "m1"))
	}
}
