//go:build full

package main

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// The third of three machines has a closed firewall. It joins, but gets neither a vote nor work
// until the firewall is opened.
func TestAMachineBehindAClosedFirewall(t *testing.T) {
	needs.Machine(t)
	if !isolated(t) {
		return
	}
	h, hosts := newHosts(t, 3)
	first := hosts[0]
	second := hosts[1]
	closed := hosts[2]
	closed.closeFirewall()
	first.start(nil, "up")
	h.eventually(30*time.Second, "the first leads", func() bool { return first.cluster().Leader != nil })
	join := func(x *host) {
		x.start([]string{"CVLAB_JOIN_TOKEN=" + strings.TrimSpace(first.must("token", "create", "--join"))}, "join", first.Host.Addr())
	}
	join(second)
	h.eventually(30*time.Second, "the second has joined", func() bool { return second.cluster().Leader != nil })
	join(closed)

	h.eventually(15*time.Second, "the joining terminal names the port and the way out", func() bool {
		said := closed.Log()
		return strings.Contains(said, "admitted, but m1 cannot reach this machine at "+closed.Host.Addr()+":8001/tcp") && strings.Contains(said, "8002/udp")
	})
	for _, x := range hosts[:2] {
		h.eventually(15*time.Second, x.Name+" shows it as not reachable, with its port", func() bool {
			n := x.member(closed.Name)
			return n.State == cluster.Unreachable && n.Role == "learner" && strings.Contains(strings.Join(n.Closed, " "), "8001/tcp")
		})
	}
	for range 8 { // more than the open machines' four GPUs, so some could land on the third
		first.must("run", "--gpus", "1", "--", "sleep", "3")
	}
	var ran api.Queue
	h.eventually(60*time.Second, "all experiments have run", func() bool {
		out, err := first.try("queue", "--all", "--json")
		ran = api.Queue{}
		return err == nil && json.Unmarshal([]byte(out), &ran) == nil && len(ran.Experiments) == 8 &&
			!slices.ContainsFunc(ran.Experiments, func(e api.Experiment) bool { return e.Status != fsm.Completed })
	})
	for _, e := range ran.Experiments {
		if e.Node == closed.Name || e.Attempt != 1 {
			t.Errorf("experiment %d ran on %s and needed %d attempts: one was given to a machine that could not hear of it", e.ID, e.Node, e.Attempt)
		}
	}
	s := first.cluster()
	if s.Voters != 1 || !strings.Contains(s.Note, "m1 is the only voter") || s.Tolerates != 0 {
		t.Errorf("%d voters, tolerates %d: %s", s.Voters, s.Tolerates, s.Note)
	}
	if out, err := closed.try("doctor"); !strings.Contains(out, "cannot reach this machine") {
		t.Errorf("cvlab doctor there does not say it: %v\n%s", err, out)
	}

	// The second machine is a non-voter, so the cluster continues without it, as reported.
	second.kill()
	first.must("run", "--", "true")
	second.start(nil, "up")

	closed.openFirewall()
	h.eventually(30*time.Second, "its terminal says that it is reached, and welcomes", func() bool {
		said := closed.Log()
		return strings.Contains(said, "the cluster can now reach this machine") && strings.Contains(said, "submit   cvlab run")
	})
	h.eventually(30*time.Second, "it votes", func() bool { s := first.cluster(); return s.Voters == 3 && s.Tolerates == 1 })
	first.must("run", "--device", closed.Name, "--follow", "--", "true")

	// The firewall closes again and the node restarts. An unreachable voter provides no fault
	// tolerance.
	closed.closeFirewall()
	closed.kill()
	closed.start(nil, "up")
	h.eventually(20*time.Second, "its terminal says so", func() bool { return strings.Contains(closed.Log(), "cannot reach this machine") })
	h.eventually(20*time.Second, "no more machine may die", func() bool {
		s := first.cluster()
		return s.Tolerates == 0 && strings.Contains(s.Note, "2 of 3 voters are online")
	})
}
