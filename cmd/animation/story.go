//go:build full

package main

import (
	"context"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// training is the run that the animation follows. It learns slowly, so that its images change.
const training = `project: digits
run_name: digits_mlp
lr: 0.00015
epochs: 80
epoch_seconds: 1.5
`

// submit queues a config of the built-in example for a user, and returns its first experiment.
func submit(ctx context.Context, l *lab.Cluster, user, config string) uint64 {
	first := l.Nodes[0]
	token, err := l.Client(first).CreateToken(ctx, api.TokenRequest{Kind: fsm.AccessUser, User: user, Role: fsm.Member})
	l.Mustf(err, "create the account %s", user)
	c, err := client.New(client.Options{URL: "http://" + first.HTTP, Token: token.Token})
	l.Must(err)
	added, err := c.Add(ctx, api.AddRequest{Config: config + "cvlab: {command: cvlab example --config config.yaml, lease: 1m}\n"})
	l.Mustf(err, "submit as %s", user)
	return added.Experiments[0].ID
}

// story plays the events of the animation and returns its frames.
func story(ctx context.Context, l *lab.Cluster) []frame {
	cam, stop := newCamera(ctx, l)
	defer stop()
	web := l.Nodes[0]
	admin := l.Client(web)
	code, err := admin.CreateToken(ctx, api.TokenRequest{Kind: fsm.AccessLogin, User: "demo", Role: fsm.Member})
	l.Mustf(err, "create a sign-in link")
	cam.signIn("http://" + web.HTTP + "/login?code=" + code.Token)

	// The training must not start on the node that serves the web UI.
	l.Must(admin.Drain(ctx, web.Name))
	id := submit(ctx, l, "demo", training)
	runsOn := func() *lab.Node {
		d, err := l.Detail(ctx, web, id)
		i := slices.IndexFunc(l.Nodes, func(n *lab.Node) bool { return n.Name == d.Node })
		if err != nil || d.Status != fsm.Running || i < 0 {
			return nil
		}
		return l.Nodes[i]
	}
	l.Until(ctx, time.Minute, "the training to start", func() bool { return runsOn() != nil })
	victim := runsOn()
	l.Must(admin.Resume(ctx, web.Name))
	submit(ctx, l, "demo2", "project: digits-width\nrun_name: mlp_h{{hidden}}\nhidden: [16, 64]\nlr: 0.0002\nepochs: 150\nepoch_seconds: 2\n")
	submit(ctx, l, "demo3", "project: digits-sgd\nrun_name: sgd_baseline\noptimizer: sgd\nlr: 0.002\nepochs: 200\nepoch_seconds: 2\n")
	run := fmt.Sprintf("/runs/%d", id)

	cam.openMachines()
	l.Sleep(ctx, 12*time.Second) // the first frame should show load and expected times
	cam.film("Three machines share one queue, with no central server", 3*time.Second, 4*time.Second)
	cam.open(run, "Latest image")
	cam.film("A training on "+victim.Name+", sped up. Misclassified digits are red", 4*time.Second, 20*time.Second)

	cam.openMachines()
	killed := "kill -9: " + victim.Name + " dies with all its runs"
	cam.film(killed, time.Second, time.Second)
	kill(l, victim)
	killedAt := time.Now()
	cam.film(killed, 3*time.Second, 8*time.Second)
	var next *lab.Node
	for ; next == nil || next == victim; next = runsOn() {
		if time.Since(killedAt) > 3*time.Minute {
			l.Fail(fmt.Errorf("experiment %d did not resume", id))
		}
		cam.shoot(fmt.Sprintf("Waiting out the 1-minute lease, so that nothing runs twice: %.0f s", time.Since(killedAt).Seconds()), 160*time.Millisecond)
		l.Sleep(ctx, 5*time.Second)
	}
	resumed := "The training resumes on " + next.Name + " from its last checkpoint"
	cam.film(resumed, 2500*time.Millisecond, 3*time.Second)
	cam.open(run, "Latest image")
	cam.film(resumed, 4*time.Second, 12*time.Second)
	cam.shoot(resumed, 1500*time.Millisecond)

	l.Restart(victim) // it removes the cgroups of the killed jobs
	l.WaitHealthyBusy(ctx)
	return cam.frames
}

// kill ends a node and its jobs without notice, as a power cut does.
func kill(l *lab.Cluster, n *lab.Node) {
	l.Must(n.Kill())
	for _, pid := range processes.Supervisors(n.Dir) {
		l.Must(processes.SignalSupervisor(pid, n.Dir, syscall.SIGKILL))
	}
}
