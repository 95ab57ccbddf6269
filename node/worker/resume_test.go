//go:build full

package worker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

func TestCheckpointsHaveTheDigestsOfTheArchive(t *testing.T) {
	tellResume(t, func(t *testing.T, l *lab, _ *fetcher) {
		l.start()
		r := l.begun()
		r.save("e1", "one")
		l.soon()
		data, err := os.ReadFile(filepath.Join(l.machine.dir(r.order.Attempt.Token.String()), "checkpoint-1.json"))
		r.must(err)
		var m archive.Manifest
		r.must(json.Unmarshal(data, &m))
		if m.Version != 2 || m.Files[0].SHA256 != "" || m.Files[0].Digest.IsZero() {
			t.Errorf("the manifest is %s, want version 2", data)
		}
	})
}

func TestTheNextAttemptGetsACopyOfItsOwn(t *testing.T) {
	tellResume(t, func(t *testing.T, l *lab, f *fetcher) {
		l.start()
		r := l.begun()
		l.wantFresh(r.order)
		r.save("e1", "one")
		l.soon()
		r.write(r.ckpt("e2/model"), "two")
		r.write(r.ckpt("e2/more/state"), "adam")
		r.renamed("e2")
		l.soon()
		l.failed(r)
		second := l.again(r)
		at := l.resumesFrom(second.order)
		if filepath.Base(at) != "e2" {
			t.Errorf("resumes from %s", at)
		}
		for name, want := range map[string]string{"model": "two", "more/state": "adam"} {
			copied, err := os.ReadFile(filepath.Join(at, name))
			if err != nil || string(copied) != want {
				t.Errorf("%s: %q, %v", name, copied, err)
			}
		}
		// A zombie that writes on changes nothing here.
		if inode(t, filepath.Join(at, "model")) == inode(t, r.ckpt("e2/model")) {
			t.Error("the copy is the original")
		}
		r.write(r.ckpt("e2/model"), "zombie")
		if got, err := os.ReadFile(filepath.Join(at, "model")); err != nil || string(got) != "two" {
			t.Errorf("now it reads %q, %v", got, err)
		}
		// The third goes on from what the second has written, not from what the first writes now.
		second.save("e3", "three")
		l.soon()
		l.failed(second)
		third := l.again(r)
		l.wantResumed(third.order, second, 1, "three")
		if diff := cmp.Diff([]string{"2 of 1", "1 of 2"}, f.order()); diff != "" {
			t.Errorf("fetched (-want +got):\n%s", diff)
		}
	})
}

func inode(t *testing.T, path string) uint64 {
	t.Helper()
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	return info.Sys().(*syscall.Stat_t).Ino
}

// What is no longer what was published is passed over, whatever was done to it.
func TestDamagedCheckpointsArePassedOver(t *testing.T) {
	needs.Slow(t)
	for name, damage := range map[string]func(r *run, manifest string){
		"a byte is another one": func(r *run, _ string) { r.write(r.ckpt("e2"), "tvo") },
		"it is shorter":         func(r *run, _ string) { r.must(os.Truncate(r.ckpt("e2"), 1)) },
		"it is longer":          func(r *run, _ string) { r.write(r.ckpt("e2"), "two and more") },
		"it is gone":            func(r *run, _ string) { r.must(os.Remove(r.ckpt("e2"))) },
		"it is a link to the same": func(r *run, _ string) {
			r.must(os.Rename(r.ckpt("e2"), r.ckpt("e3")))
			r.must(os.Symlink("e3", r.ckpt("e2")))
		},
		"it is a pipe":      func(r *run, _ string) { r.must(os.Remove(r.ckpt("e2"))); r.must(unix.Mkfifo(r.ckpt("e2"), 0o644)) },
		"it is a directory": func(r *run, _ string) { r.must(os.Remove(r.ckpt("e2"))); r.write(r.ckpt("e2/x"), "two") },
		"its directory is a link": func(r *run, _ string) {
			r.must(os.Rename(r.ckpt(""), r.dir+"/c"))
			r.must(os.Symlink("c", r.dir+"/checkpoints"))
		},
		"its run is gone":             func(r *run, _ string) { r.must(os.RemoveAll(r.dir)) },
		"its manifest is gone":        func(r *run, m string) { r.must(os.Remove(m)) },
		"its manifest is another one": func(r *run, m string) { r.write(m, `{"version":1}`) },
		"its manifest names another": func(r *run, m string) {
			data, err := os.ReadFile(m)
			r.must(err)
			r.write(m, strings.ReplaceAll(string(data), "e2", "e1"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			tellResume(t, func(t *testing.T, l *lab, f *fetcher) {
				l.start()
				r := l.begun()
				r.save("e1", "one")
				l.soon()
				r.save("e2", "two")
				l.soon()
				l.failed(r)
				damage(r, filepath.Join(l.machine.dir(r.order.Attempt.Token.String()), "checkpoint-2.json"))
				second := l.again(r)
				if diff := cmp.Diff([]string{"2 of 1", "1 of 1"}, f.order()); diff != "" {
					t.Errorf("fetched (-want +got):\n%s", diff)
				}
				if _, err := os.Lstat(r.ckpt("e1")); err != nil || strings.Contains(name, "directory is a link") {
					l.wantFresh(second.order) // both are gone
					return
				}
				l.wantResumed(second.order, r, 1, "one")
			})
		})
	}
}

// The job has put its next checkpoint in the place of the published one, and everything dies before anybody has seen that.
func TestReplacedBeforeTheNextIsPublished(t *testing.T) {
	tellResume(t, func(t *testing.T, l *lab, _ *fetcher) {
		l.start()
		r := l.begun()
		r.save("last", "one")
		l.soon()
		r.write(r.ckpt(".last.part"), "two")
		r.must(os.Rename(r.ckpt(".last.part"), r.ckpt("last")))
		l.failed(r)
		second := l.again(r)
		l.wantResumed(second.order, r, 1, "one")
	})
}

func TestNothingLeftIsAFreshStart(t *testing.T) {
	tellResume(t, func(t *testing.T, l *lab, f *fetcher) {
		l.start()
		r := l.begun()
		r.save("e1", "one")
		l.soon()
		l.failed(r)
		f.change(func(_ context.Context, _ fsm.Checkpoint, into string) error {
			return errors.Join(errors.New("the machine does not answer"), os.MkdirAll(filepath.Join(into, "half"), 0o755))
		})
		second := l.again(r)
		l.wantLaunches(second.order.Attempt.Token, 1)
		l.wantFresh(second.order)
		if why := l.member.attempt(second.order.Attempt.Token).Anew.String(); !strings.Contains(why, "no intact checkpoint on any machine (1 tried)") || !strings.Contains(why, "no machine that has it responds") {
			t.Errorf("why it began from the start: %q", why)
		}
	})
}

// The leader's order is ahead of this machine's replica. What the attempt before published last is found all the same.
func TestTheNewestIsFoundByALateReplica(t *testing.T) {
	tellResume(t, func(t *testing.T, l *lab, f *fetcher) {
		l.start()
		r := l.begun()
		r.save("e1", "one")
		l.soon()
		l.failed(r)
		// The second attempt was elsewhere, and published what this replica does not have yet.
		l.member.lag()
		token := l.member.must(&fsm.Assign{Experiment: 1, Node: elsewhere}).Token
		l.member.must(&fsm.Start{Token: token, Node: elsewhere, BootID: "x"})
		l.member.must(&fsm.Publish{Token: token, Node: elsewhere, Seq: 1, Path: "checkpoints/e2", Files: 1, Size: 1, Digest: digestOf(nil)})
		l.member.must(&fsm.Finish{Token: token, Node: elsewhere, Class: fsm.ClassUserError})
		l.member.must(&fsm.Retry{Experiments: []uint64{1}})
		f.change(func(_ context.Context, k fsm.Checkpoint, into string) error {
			return errors.Join(os.MkdirAll(into, 0o755), os.WriteFile(filepath.Join(into, "e2"), []byte(k.Node), 0o644))
		})
		o := l.member.assignAgain(1)
		l.orders <- o
		l.after(time.Second)
		if len(f.order()) != 0 {
			t.Errorf("fetched %v before the replica could know", f.order())
		}
		l.member.follow()
		synctest.Wait()
		if diff := cmp.Diff([]string{"1 of 2"}, f.order()); diff != "" {
			t.Errorf("fetched (-want +got):\n%s", diff)
		}
		l.wantLaunches(o.Attempt.Token, 1)
	})
}

// A copy takes an hour. The lease is kept meanwhile, and a cancel, a withdrawal and the end of the daemon end the copy.
func TestWhileACheckpointIsCopied(t *testing.T) {
	slow := func(ctx context.Context, _ fsm.Checkpoint, into string) error {
		if err := os.MkdirAll(into, 0o755); err != nil {
			return err
		}
		if backoff.Sleep(ctx, time.Hour) != nil {
			return fmt.Errorf("copy: %w", context.Cause(ctx))
		}
		return nil
	}
	begin := func(t *testing.T, l *lab, f *fetcher) Order {
		l.start()
		r := l.begun()
		r.save("e1", "one")
		l.soon()
		l.failed(r)
		f.change(slow)
		o := l.member.order(l.member.must(&fsm.Assign{Experiment: 1, Node: here, Lease: fsm.Duration(5 * time.Minute)}).Token)
		l.after(30 * time.Minute)
		if n := len(l.cluster.questions()); n < 100 {
			t.Errorf("its lease was asked for %d times in half an hour", n)
		}
		return o
	}
	t.Run("it ends", func(t *testing.T) {
		tellResume(t, func(t *testing.T, l *lab, f *fetcher) {
			o := begin(t, l, f)
			l.wantLaunches(o.Attempt.Token, 0)
			l.after(31 * time.Minute)
			l.wantLaunches(o.Attempt.Token, 1)
		})
	})
	for name, end := range map[string]func(o Order) fsm.Command{
		"cancel": func(Order) fsm.Command { return &fsm.Cancel{Experiments: []uint64{1}} },
		"withdraw": func(o Order) fsm.Command {
			return &fsm.Withdraw{Token: o.Attempt.Token, Reason: message.Plain("it is silent")}
		},
	} {
		t.Run(name, func(t *testing.T) {
			tellResume(t, func(t *testing.T, l *lab, f *fetcher) {
				o := begin(t, l, f)
				l.member.must(end(o))
				synctest.Wait()
				if _, err := os.Lstat(filepath.Join(l.runOf(o).dir, layout.ResumeDir)); err == nil {
					t.Error("half a checkpoint is left behind")
				}
				if held := l.worker.Held(); len(held) != 0 {
					t.Errorf("still holds %v", held)
				}
				l.after(2 * time.Hour)
				l.wantLaunches(o.Attempt.Token, 0)
				if state, _ := l.machine.state(o.Attempt.Token.String()); state >= executor.Prepared {
					t.Error("a record was made")
				}
			})
		})
	}
	t.Run("the daemon ends, and the next one copies anew", func(t *testing.T) {
		tellResume(t, func(t *testing.T, l *lab, f *fetcher) {
			o := begin(t, l, f)
			l.stop()
			f.change(nil)
			l.start()
			l.wantLaunches(o.Attempt.Token, 1)
			if at := l.resumesFrom(o); filepath.Base(at) != "e1" {
				t.Errorf("resumes from %q", at)
			}
		})
	})
}

// To train from the start because this disk is full would cost days, and another machine may have room.
func TestNoPlaceForTheCopyRequeuesTheRun(t *testing.T) {
	tellResume(t, func(t *testing.T, l *lab, f *fetcher) {
		l.start()
		r := l.begun()
		r.save("e1", "one")
		l.soon()
		l.failed(r)
		f.change(func(context.Context, fsm.Checkpoint, string) error {
			return fmt.Errorf("%w: %w", archive.ErrWrite, unix.ENOSPC)
		})
		second := l.again(r)
		l.wantLaunches(second.order.Attempt.Token, 0)
		l.wantEnd(second.order.Attempt.Token, fsm.ClassNeighbor, "no space left")
	})
}

// The daemon ends between the record and Start: the next one still says what the attempt goes on from.
func TestResumedIsToldByTheNextDaemon(t *testing.T) {
	tellResume(t, func(t *testing.T, l *lab, f *fetcher) {
		l.start()
		r := l.begun()
		r.save("e1", "one")
		l.soon()
		l.failed(r)
		l.member.setAway(true)
		second := l.again(r)
		l.stop()
		l.member.setAway(false)
		l.start()
		l.wantLaunches(second.order.Attempt.Token, 1)
		l.wantResumed(second.order, r, 1, "one")
		if n := len(f.order()); n != 1 {
			t.Errorf("fetched %d times", n)
		}
	})
}

// The machines of a gang go on from the same checkpoint: the others wait for what rank 0 says.
func TestAGangGoesOnFromWhatRank0Says(t *testing.T) {
	for name, c := range map[string]struct {
		says  *fsm.Resumed // without its token
		fails bool
		want  string // the copy, "" for a fresh start
		lost  bool   // the gang ends, and goes on later
	}{
		"an older one":     {says: &fsm.Resumed{Seq: 1}, want: "e1"},
		"the newest":       {says: &fsm.Resumed{Seq: 2}, want: "e2"},
		"begin anew":       {},
		"one that is away": {says: &fsm.Resumed{Seq: 2}, fails: true, lost: true},
		"one long gone":    {says: &fsm.Resumed{Seq: 9}, lost: true},
	} {
		t.Run(name, func(t *testing.T) {
			tellResume(t, func(t *testing.T, l *lab, f *fetcher) {
				l.start()
				first := l.gangThatFailed()
				f.change(func(_ context.Context, k fsm.Checkpoint, into string) error {
					if c.fails {
						return errors.New("no answer")
					}
					return nil
				})
				token := l.member.must(&fsm.Assign{Experiment: 1, Node: elsewhere, Others: []fsm.Slot{{Node: here}}}).Token
				l.after(time.Minute)
				if state, _ := l.machine.state(token.String()); state != -1 || len(f.order()) > 0 {
					t.Errorf("it is %s, and %v was fetched, before rank 0 said a word", state, f.order())
				}
				if c.says != nil {
					c.says.Token = first
				}
				l.member.must(&fsm.Start{Token: token, Node: elsewhere, BootID: "x", Port: 29500, Resumed: c.says})
				synctest.Wait()
				if c.lost {
					l.wantEnd(token, fsm.ClassPreempted, "not available on this machine")
					if e := l.member.experiment(1); e.Status != fsm.Pending || e.Failures != 0 || e.AvoidNode != here {
						t.Errorf("the experiment is %s after %d failures of its own, away from %q", e.Status, e.Failures, e.AvoidNode)
					}
					return
				}
				l.wantLaunches(token, 1)
				at := l.resumesFrom(l.member.order(token))
				if c.want == "" && at != "" || c.want != "" && filepath.Base(at) != c.want {
					t.Errorf("resumes from %q, want %q", at, c.want)
				}
			})
		})
	}
}

// gangThatFailed makes experiment 1 on two machines, rank 0 elsewhere, whose first attempt has published two checkpoints.
func (l *lab) gangThatFailed() fsm.Token {
	l.t.Helper()
	token := l.member.assignGang(elsewhere, here)
	l.member.must(&fsm.Start{Token: token, Node: elsewhere, BootID: "x", Port: 29500})
	synctest.Wait()
	for seq := range uint64(2) {
		l.member.must(&fsm.Publish{Token: token, Node: elsewhere, Seq: seq + 1, Path: fmt.Sprintf("checkpoints/e%d", seq+1), Files: 1, Size: 1, Digest: digestOf(nil)})
	}
	l.member.must(&fsm.Finish{Token: token, Node: elsewhere, Class: fsm.ClassUserError})
	synctest.Wait()
	l.member.must(&fsm.Retry{Experiments: []uint64{1}})
	return token
}

// The copy is as large as a checkpoint and goes with its attempt, unless the job has made it its own.
func TestTheCopyGoesWithTheAttempt(t *testing.T) {
	for name, own := range map[string]bool{"": false, "but not when the job publishes out of it": true} {
		t.Run(name, func(t *testing.T) {
			tellResume(t, func(t *testing.T, l *lab, f *fetcher) {
				l.start()
				r := l.begun()
				r.save("e1", "one")
				l.soon()
				l.failed(r)
				second := l.again(r)
				at := l.resumesFrom(second.order)
				if own {
					second.write(at, "one and two")
					second.announce(at)
					l.later()
				}
				l.failed(second)
				if _, err := os.Lstat(at); (err == nil) != own {
					t.Errorf("afterwards the copy: %v", err)
				}
				if own {
					third := l.again(r)
					l.wantResumed(third.order, second, 1, "one and two")
				}
			})
		})
	}
}
