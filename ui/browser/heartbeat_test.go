//go:build full

package browser

import (
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/node/nodetest"
)

func TestClusterShowsHeartbeats(t *testing.T) {
	l := newLab(t, machine("gpu-1", "RTX 4090", 1, 24*gib))
	x := l.open(clusterPage)
	x.until(`/Heartbeat \ds ago/.test(document.querySelector(".heartbeat")?.innerText)`)
	id := l.state.View().FindNode("gpu-1").ID
	heard := func(state string, seconds float64) {
		l.change(func() {
			d := l.devices[id]
			d.State = state
			d.LastHeard = &seconds
			l.devices[id] = d
		})
	}
	heard("active", 130) // nothing else changes, so there is no event
	x.read("Heartbeat 2m ago", ".machine")
	heard("lost", 310)
	x.read("Offline for 5m", ".machine")
	heard("lost", 7210)
	x.goTo(clusterPage) // it may get the former event again
	x.read("Heartbeat 2h ago", ".machine")
	x.read("Offline for 2h", ".machine")

	x = openNode(l, nodetest.Start(t, 1).Nodes[0], clusterPage)
	const time = `document.querySelector(".heartbeat")?.title`
	x.until(`!!` + time)
	x.until(time + ` !== ` + quoted(eval[string](x, time)))
}

func TestClusterShowsAllRunsOfAMachine(t *testing.T) {
	l := newLab(t, machine("main", "", 0, 0), machine("gpu-1", "RTX 4090", 2, 24*gib), machine("gpu-2", "RTX 4090", 2, 24*gib))
	const job = "cvlab: {command: train, time_limit: 3h}\n"
	gang := l.submit("tom", job, spec.Request{Name: "llama", GPUs: new(1), Nodes: 2})[0]
	ranks := sched.Make(machinesOf{l}.input()).Assignments[0]
	l.apply("planner", &fsm.Assign{Experiment: gang, Node: ranks.Node, GPUs: ranks.GPUs, Others: ranks.Others})
	beside := l.submit("sua", job, spec.Request{Name: "resize images", Device: "gpu-1:cpu"})[0]
	l.submit("jun", job, spec.Request{Name: "count words", Device: "main:cpu"})
	l.submit("minji", job, spec.Request{Name: "secret idea", Project: "patent", Device: "gpu-2:cpu"})
	l.plan()
	l.apply("minji", &fsm.SetReaders{Project: "patent"})
	x := l.openAs("sua", fsm.Member, clusterPage)

	x.read("llama", "[aria-label=gpu-1]")
	x.read("llama", "[aria-label=gpu-2]")
	x.read("sua #2 resize images", "[aria-label=gpu-1] .cpu-run")
	x.read("jun #3 count words", "[aria-label=main] .cpu-run")
	x.read("minji #4 (private)", "[aria-label=gpu-2] .cpu-run")
	x.until(`document.querySelectorAll(".cpu-run").length === 3 && !/secret|patent/.test(document.body.innerHTML)`)
	x.accessible()
	x.pictures("cluster-runs")

	x.goTo(clusterPage + "?find=sua")
	x.until(`[...document.querySelectorAll(".machine li a")].map((a) => a.innerText).join() === "#2 resize images"`)
	l.finish(beside, fsm.ClassCompleted, 0, "")
	x.until(`!document.querySelector(".cpu-run")`)
}
