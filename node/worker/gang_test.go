//go:build full

package worker

import (
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// assignGang submits an experiment for several machines and assigns it to them, in the order of ranks.
func (c *member) assignGang(nodes ...string) fsm.Token {
	c.t.Helper()
	s := command()
	s.Device.Nodes = len(nodes)
	assign := &fsm.Assign{Experiment: c.must(&fsm.Submit{Spec: s}).Experiments[0], Node: nodes[0]}
	for _, n := range nodes[1:] {
		assign.Others = append(assign.Others, fsm.Slot{Node: n})
	}
	return c.must(assign).Token
}

func (c *member) attempt(token fsm.Token) *fsm.Attempt { return c.leader.View().Attempt(token) }

// ready is the other machine's Start.
func (c *member) ready(token fsm.Token) {
	c.t.Helper()
	start := &fsm.Start{Token: token, Node: elsewhere, BootID: "x"}
	if c.attempt(token).Rank(elsewhere) == 0 {
		start.Port = 29500
	}
	c.must(start)
	synctest.Wait()
}

// failed is the other machine's report that its part has ended.
func (c *member) failed(token fsm.Token) {
	c.t.Helper()
	one := 1
	c.must(&fsm.Finish{Token: token, Node: elsewhere, Class: fsm.ClassUserError, ExitCode: &one, Message: message.Plain("no such file")})
	synctest.Wait()
}

// told gives what the process finds in its environment.
func (l *lab) told(token fsm.Token, names ...string) map[string]string {
	l.machine.mu.Lock()
	defer l.machine.mu.Unlock()
	got := map[string]string{}
	for _, kv := range l.machine.records[token.String()].job.Env {
		if name, value, _ := strings.Cut(kv, "="); slices.Contains(names, name) {
			got[name] = value
		}
	}
	return got
}

func (l *lab) wantTold(token fsm.Token, address string, port int, rank string) {
	l.t.Helper()
	want := map[string]string{"MASTER_ADDR": address, "MASTER_PORT": strconv.Itoa(port), "NNODES": "2", "NODE_RANK": rank}
	if diff := cmp.Diff(want, l.told(token, "MASTER_ADDR", "MASTER_PORT", "NNODES", "NODE_RANK")); diff != "" {
		l.t.Errorf("environment (-want +got):\n%s", diff)
	}
}

// Rank 0 says where they meet, and launches when the other is ready.
func TestRank0OfAGang(t *testing.T) {
	tell(t, func(t *testing.T, l *lab) {
		l.start()
		token := l.member.assignGang(here, elsewhere)
		l.after(time.Hour)
		l.wantStory("prepared", "start committed")
		port := l.member.attempt(token).Port
		if port < firstMeeting || port > lastMeeting {
			t.Errorf("they meet at port %d", port)
		}
		if c, err := net.Listen("tcp", ":"+strconv.Itoa(port)); err != nil {
			t.Errorf("the port is in use: %v", err)
		} else {
			c.Close()
		}
		l.member.ready(token)
		l.wantStory("prepared", "start committed", "launched")
		l.wantTold(token, "10.0.0.1", port, "0")
		l.machine.exit(token.String(), exited(0))
		synctest.Wait()
		if held := l.worker.Held(); len(held) != 0 {
			t.Errorf("still holds %v", held)
		}
		if a := l.member.attempt(token); !a.Open() || a.On(here).Class != fsm.ClassCompleted {
			t.Errorf("with one part left the attempt is %s, and this part %q", a.State, a.On(here).Class)
		}
		l.restart()
		l.wantLaunches(token, 1) // its part is over, the attempt is not
	})
}

// The others wait until rank 0 has said where they meet.
func TestRank1OfAGang(t *testing.T) {
	tell(t, func(t *testing.T, l *lab) {
		l.start()
		token := l.member.assignGang(elsewhere, here)
		l.after(time.Hour)
		l.wantStory()
		l.member.ready(token)
		l.wantStory("prepared", "start committed", "launched")
		l.wantTold(token, "10.0.0.2", 29500, "1")
	})
}

// Each machine gives its own cards.
func TestGPUsOfAGang(t *testing.T) {
	tell(t, func(t *testing.T, l *lab) {
		l.start()
		s := command()
		s.Device.Nodes = 2
		id := l.member.must(&fsm.Submit{Spec: s}).Experiments[0]
		token := l.member.must(&fsm.Assign{Experiment: id, Node: elsewhere, Others: []fsm.Slot{{Node: here, GPUs: []string{"GPU-1", "GPU-0"}}}}).Token
		l.member.ready(token)
		if got := l.told(token, "CUDA_VISIBLE_DEVICES"); got["CUDA_VISIBLE_DEVICES"] != "1,0" {
			t.Errorf("it finds %v", got)
		}
	})
}

// Two gangs of which this machine is rank 0 never meet at one port.
func TestGangsMeetApart(t *testing.T) {
	tell(t, func(t *testing.T, l *lab) {
		l.start()
		one, two := l.member.assignGang(here, elsewhere), l.member.assignGang(here, elsewhere)
		synctest.Wait()
		a, b := l.member.attempt(one).Port, l.member.attempt(two).Port
		if a == 0 || b == 0 || a == b {
			t.Errorf("ports %d and %d", a, b)
		}
	})
}

// As long as one is missing nothing runs anywhere, so the whole may be taken back without a word from here.
func TestAGangThatNeverCameTogether(t *testing.T) {
	for name, nodes := range map[string][]string{"as rank 0": {here, elsewhere}, "as rank 1": {elsewhere, here}} {
		t.Run(name, func(t *testing.T) {
			tell(t, func(t *testing.T, l *lab) {
				l.start()
				token := l.member.assignGang(nodes...)
				l.after(time.Minute)
				l.member.must(&fsm.Withdraw{Token: token, Node: elsewhere, Reason: message.Plain("it says nothing")})
				l.after(time.Minute)
				l.wantLaunches(token, 0)
				if held := l.worker.Held(); len(held) != 0 {
					t.Errorf("still holds %v", held)
				}
				if state, settled := l.machine.state(token.String()); state == executor.Prepared && !settled {
					t.Error("its record is left behind")
				}
			})
		})
	}
}

// Where one part has ended the others are stopped, and the attempt ends as that one did.
func TestOneEndForAll(t *testing.T) {
	const why = "Rank 1 ended: user error"
	ended := func(t *testing.T, l *lab, token fsm.Token, as fsm.Class, text string) {
		t.Helper()
		l.wantEnd(token, fsm.ClassUserError, "no such file")
		if p := l.member.attempt(token).On(here); p.Class != as || !strings.Contains(p.Message.String(), text) {
			t.Errorf("this part ended as %q, %q; want %q, %q", p.Class, p.Message, as, text)
		}
	}
	t.Run("while it runs", func(t *testing.T) {
		tell(t, func(t *testing.T, l *lab) {
			l.start()
			token := l.member.assignGang(here, elsewhere)
			synctest.Wait()
			l.member.ready(token)
			l.member.failed(token)
			l.wantStory("prepared", "start committed", "launched", "stopped", "exited", "finish committed", "forgotten")
			ended(t, l, token, fsm.ClassCancelled, why)
		})
	})
	t.Run("it breaks off by itself before it hears of it", func(t *testing.T) {
		tell(t, func(t *testing.T, l *lab) {
			l.start()
			token := l.member.assignGang(here, elsewhere)
			synctest.Wait()
			l.member.ready(token)
			l.member.lag()
			l.member.failed(token)
			l.machine.exit(token.String(), exited(134))
			synctest.Wait()
			l.member.follow()
			synctest.Wait()
			ended(t, l, token, fsm.ClassUserError, "")
		})
	})
	t.Run("before it was launched", func(t *testing.T) {
		tell(t, func(t *testing.T, l *lab) {
			l.start()
			l.member.loseAnswers(1) // so that it asks again, when all is over
			token := l.member.assignGang(here, elsewhere)
			synctest.Wait()
			l.member.ready(token)
			l.member.failed(token)
			l.wantStory("prepared", "start committed")
			l.after(time.Second)
			l.wantStory("prepared", "start committed", "start committed", "finish committed", "discarded")
			ended(t, l, token, fsm.ClassCancelled, why)
		})
	})
	t.Run("while the daemon was away", func(t *testing.T) {
		tell(t, func(t *testing.T, l *lab) {
			l.start()
			token := l.member.assignGang(here, elsewhere)
			synctest.Wait()
			l.member.ready(token)
			l.stop()
			l.member.failed(token)
			l.start()
			l.wantLaunches(token, 1)
			ended(t, l, token, fsm.ClassCancelled, why)
		})
	})
	t.Run("by the leader's stream", func(t *testing.T) {
		tell(t, func(t *testing.T, l *lab) {
			l.start()
			token := l.member.assignGang(here, elsewhere)
			synctest.Wait()
			l.member.ready(token)
			l.member.lag()
			l.member.failed(token)
			l.orders <- l.member.order(token)
			synctest.Wait()
			ended(t, l, token, fsm.ClassCancelled, why)
			l.member.follow()
		})
	})
}

// A daemon that is started again at any step goes on where the last one was: one launch, and the port that was told.
func TestRestartOfAGangBetweenAnyTwoSteps(t *testing.T) {
	both := map[string][]string{"as rank 0": {here, elsewhere}, "as rank 1": {elsewhere, here}}
	for name, between := range map[string]func(l *lab, token fsm.Token){
		"before the record": func(l *lab, token fsm.Token) { l.restart(); l.member.ready(token) },
		"prepared, Start not asked for yet": func(l *lab, token fsm.Token) {
			l.member.setAway(true)
			l.member.ready(token)
			l.stop()
			l.member.setAway(false)
			l.start()
		},
		"prepared, the answer to Start lost": func(l *lab, token fsm.Token) {
			l.member.loseAnswers(1)
			l.member.ready(token)
			l.restart()
		},
		"ready, before it has heard that all are": func(l *lab, token fsm.Token) {
			l.after(time.Minute)
			l.member.lag()
			l.member.ready(token)
			l.stop()
			l.start()
			l.wantLaunches(token, 0)
			l.member.follow()
		},
		"running": func(l *lab, token fsm.Token) { l.member.ready(token); l.restart(); l.restart() },
	} {
		for rank, nodes := range both {
			t.Run(name+" "+rank, func(t *testing.T) {
				tell(t, func(t *testing.T, l *lab) {
					l.member.setAway(nodes[0] == here && strings.HasPrefix(name, "prepared, Start"))
					l.start()
					token := l.member.assignGang(nodes...)
					synctest.Wait()
					between(l, token)
					l.after(5 * time.Second)
					l.wantLaunches(token, 1)
					a := l.member.attempt(token)
					l.wantTold(token, map[string]string{here: "10.0.0.1", elsewhere: "10.0.0.2"}[nodes[0]], a.Port, strconv.Itoa(a.Rank(here)))
					l.machine.exit(token.String(), exited(0))
					l.member.must(&fsm.Finish{Token: token, Node: elsewhere, Class: fsm.ClassCompleted})
					l.after(5 * time.Second)
					l.wantEnd(token, fsm.ClassCompleted, "")
				})
			})
		}
	}
}

// A part that was ready and has no record any more ends its gang; nobody waits for it for ever.
func TestAReadyPartWhoseRecordIsGone(t *testing.T) {
	tell(t, func(t *testing.T, l *lab) {
		l.start()
		token := l.member.assignGang(here, elsewhere)
		synctest.Wait()
		l.stop()
		l.machine.change(func() { delete(l.machine.records, token.String()) })
		l.start()
		l.wantEnd(token, fsm.ClassSupervisorLost, "records missing on the machine")
	})
}

func TestCancelOfAGang(t *testing.T) {
	tell(t, func(t *testing.T, l *lab) {
		l.start()
		token := l.member.assignGang(here, elsewhere)
		synctest.Wait()
		l.member.ready(token)
		l.member.must(&fsm.Cancel{Experiments: []uint64{1}})
		synctest.Wait()
		l.member.must(&fsm.Finish{Token: token, Node: elsewhere, Class: fsm.ClassCancelled})
		l.wantEnd(token, fsm.ClassCancelled, "cancelled")
		if e := l.member.experiment(1); e.Status != fsm.Cancelled || e.Message.String() != "cancelled by ana" {
			t.Errorf("the experiment is %s, %q", e.Status, e.Message)
		}
	})
}

// A machine is drained: the others go on until rank 0 has written a checkpoint, which it could not without them.
func TestDrainOfAGang(t *testing.T) {
	for name, c := range map[string]struct {
		do   func(l *lab, token fsm.Token)
		says string
	}{
		"rank 0 writes one": {func(l *lab, token fsm.Token) {
			l.member.must(&fsm.Publish{Token: token, Node: elsewhere, Seq: 1, Path: "checkpoints/x", Files: 1, Size: 1, Digest: digestOf(nil)})
		}, "checkpoint saved"},
		"rank 0 knows none": {func(l *lab, token fsm.Token) {
			l.member.must(&fsm.Finish{Token: token, Node: elsewhere, Class: fsm.ClassPreempted})
		}, "rank 0 has exited"},
	} {
		t.Run(name, func(t *testing.T) {
			tell(t, func(t *testing.T, l *lab) {
				l.start()
				token := l.member.assignGang(elsewhere, here)
				l.member.ready(token)
				l.member.must(&fsm.Drain{Node: elsewhere, On: true, Now: true})
				l.after(20 * time.Second)
				if !l.member.attempt(token).On(here).Open() {
					t.Fatal("it was stopped, so no checkpoint can be written")
				}
				c.do(l, token)
				synctest.Wait()
				if p := l.member.attempt(token).On(here); p.Class != fsm.ClassPreempted || !strings.Contains(p.Message.String(), c.says) {
					t.Errorf("this part ended as %q, %q", p.Class, p.Message)
				}
			})
		})
	}
}

// The supervisor of one part is killed: that is what ended the gang, though the others broke off first.
func TestALostSupervisorIsBlamed(t *testing.T) {
	tell(t, func(t *testing.T, l *lab) {
		l.start()
		token := l.member.assignGang(here, elsewhere)
		synctest.Wait()
		l.member.ready(token)
		l.member.lag()
		l.member.failed(token)
		l.machine.exit(token.String(), executor.Exit{Reason: supervisor.ReasonLost, Code: -1, Message: "its supervisor was gone"})
		synctest.Wait()
		l.member.follow()
		l.wantEnd(token, fsm.ClassSupervisorLost, "its supervisor was gone")
	})
}
