//go:build full

package nodetest_test

import (
	"context"
	"fmt"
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

// One machine has the lab's only GPU. Bob uses it over ssh.
func TestAColleagueWorksOutsideTheQueue(t *testing.T) {
	needs.Slow(t)
	const (
		desktop = `{"pid": 4194400, "name": "Xorg", "user": "root", "memory_used": 314572800},
			{"pid": 4194401, "name": "python", "user": "cy", "memory_used": 629145600}`
		bob = `{"pid": 4194402, "name": "python", "user": "bob", "memory_used": 11811160064}`
	)
	file := filepath.Join(t.TempDir(), "gpus.json")
	simulate := func(load int, processes string) {
		text := fmt.Appendf(nil, `{"gpus": [{"index": 0, "utilization": %d, "processes": [%s]}]}`, load, processes)
		if err := os.WriteFile(file+".new", text, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(file+".new", file); err != nil {
			t.Fatal(err)
		}
	}
	simulate(3, desktop)
	lab := nodetest.Start(t, 1, func(_ int, o *node.Options) { o.SimulatedFile = file })
	l := &sharedLab{Node: lab.Nodes[0], t: t, gates: t.TempDir()}
	c := l.Client()
	awaitWhy := func(id uint64, status fsm.Status, text string) {
		t.Helper()
		until(t, fmt.Sprintf("why %d to say %q", id, text), func(ctx context.Context) bool {
			why, err := c.Why(ctx, id)
			return err == nil && why.Status == status && strings.Contains(why.Sentence, text)
		})
	}

	// A desktop and a small idle process block nothing. Then Bob starts beside the run.
	crowded := l.start("ana", `await end; [ $CVLAB_ATTEMPT = 2 ] && exit; `+outOfMemory, api.AddRequest{})
	simulate(100, desktop+","+bob)
	awaitWhy(crowded, fsm.Running, "bob is also using GPU 0")
	until(t, "Bob in the list of GPUs", func(ctx context.Context) bool {
		devices, err := c.Devices(ctx)
		if err != nil || len(devices[0].GPUs[0].Processes) != 3 {
			return false
		}
		g := devices[0].GPUs[0]
		return g.State == "busy" && g.Processes[0].User == "bob" && g.Outside != nil && slices.Equal(g.Outside.Users, []string{"bob"})
	})

	// The run runs out of memory. It has no retries, and yet it waits.
	l.open(crowded, "end")
	if a := l.firstEnded(crowded); a.Class != fsm.ClassNeighbor || !strings.Contains(a.Message.String(), "of bob outside the queue (11 GiB)") {
		t.Errorf("the attempt ended as %s: %s", a.Class, a.Message)
	}
	waiting := l.submit("ana", "await end", api.AddRequest{})
	awaitWhy(waiting, fsm.Pending, "in use by bob outside the queue")
	l.complete(l.start("ana", "await end", api.AddRequest{GPUMemory: "8GiB"}))

	until(t, "Bob's usage and fair share", func(ctx context.Context) bool {
		usage, _ := client.Get[api.UsageAnswer](ctx, c, "/api/usage", nil)
		shares, _ := c.Shares(ctx)
		return slices.ContainsFunc(usage.Rows, func(r api.UsageRow) bool { return r.User == "bob" && r.OutsideGPUSeconds > 0 }) &&
			slices.ContainsFunc(shares.People, func(s api.Share) bool { return s.Name == "bob" && s.GPUSeconds > 0 })
	})

	// Between two of Bob's runs, only his own experiments may take the GPU.
	simulate(0, desktop)
	awaitWhy(waiting, fsm.Pending, "unless it is used again")
	l.complete(l.start("bob", "await end", api.AddRequest{}))
	if n := len(l.attempts(crowded)) + len(l.attempts(waiting)); n != 1 {
		t.Errorf("Ana's runs have had %d attempts, want only the first", n)
	}

	if _, err := c.PatchScheduling(t.Context(), api.SchedulingPatch{AvoidOutside: new(false)}); err != nil {
		t.Fatal(err)
	}
	l.open(waiting, "end")
	l.complete(crowded, fsm.ClassNeighbor)
	l.complete(waiting)
}
