//go:build full

package main

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	dice "math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// savingJob is the argument that makes this test binary a job that overwrites one checkpoint every
// second.
const savingJob = "save-often"

// saveOften counts up from its checkpoint and saves the given number of bytes with each count.
func saveOften(bytes string) error {
	size, err := strconv.Atoi(bytes)
	if err != nil {
		return err
	}
	n := 0
	if from := os.Getenv("CVLAB_RESUME_FROM"); from != "" {
		text, err := os.ReadFile(from)
		if err != nil {
			return err
		}
		if n, err = strconv.Atoi(string(text[:8])); err != nil {
			return err
		}
	}
	at := filepath.Join(os.Getenv("CVLAB_CKPT_DIR"), "last.pt")
	for fmt.Println("begins at", n); ; time.Sleep(time.Second) {
		n++
		text := fmt.Appendf(make([]byte, 0, 8+size), "%08d", n)
		text = text[:8+size]
		_, _ = rand.Read(text[8:]) // never fails
		if err := errors.Join(os.WriteFile(at+".part", text, 0o644), os.Rename(at+".part", at)); err != nil {
			return err
		}
	}
}

// A machine dies at a random moment while its jobs replace their only checkpoint every second. The
// jobs resume elsewhere from a recent checkpoint, never from the start. CVLAB_TEST_KILLS=13 runs 13
// kills, 52 jobs in total. TestMachineDiesWhileCheckpointsAreReplaced in cluster/archive covers the
// replication alone on every test run.
func TestMachineDiesBetweenCheckpoints(t *testing.T) {
	t.Parallel()
	needs.Machine(t)
	kills, err := strconv.Atoi(cmp.Or(os.Getenv("CVLAB_TEST_KILLS"), "2"))
	if err != nil {
		t.Fatalf("CVLAB_TEST_KILLS says how many machines to kill: %v", err)
	}
	l := newLabWith(t, []string{"CVLAB_TEST_LEASE=6s,1s"}, 3, "--cpu-slots", "4")
	self, err := os.Executable()
	l.must(err)
	random := dice.New(dice.NewPCG(uint64(kills), 13))
	lost := 0
	behind := map[uint64]int{}
	for round := range kills {
		victim := l.machines[round%3]
		ask := l.machines[(round+1)%3]
		for _, m := range l.machines {
			if m != victim {
				ask.must("machine", "drain", m.Name)
			}
		}
		var ids []uint64
		for _, size := range []int{1 << 10, 64 << 10, 1 << 20, 8 << 20} {
			ids = append(ids, l.submit(ask, api.AddRequest{Command: []string{self, savingJob, strconv.Itoa(size)}, Device: "cpu"}))
		}
		l.eventually(60*time.Second, "three checkpoints of each", func() bool {
			return !slices.ContainsFunc(ids, func(id uint64) bool {
				list := l.get(ask, id).Checkpoints
				return len(list) == 0 || list[0].Seq < 3
			})
		})
		// Randomize the moment of the kill.
		time.Sleep(time.Duration(random.IntN(3000)) * time.Millisecond)
		before := map[uint64]uint64{}
		for _, id := range ids {
			before[id] = l.get(ask, id).Checkpoints[0].Seq
		}
		victim.powerOff()
		for _, m := range l.machines {
			if m != victim {
				l.eventually(30*time.Second, m.Name+" to take work", func() bool { _, _, code := ask.cvlab("machine", "resume", m.Name); return code == 0 })
			}
		}
		for _, id := range ids {
			l.eventually(120*time.Second, "the second attempt", func() bool {
				d := l.get(ask, id)
				return len(d.Attempts) > 1 && d.Attempts[1].State == fsm.AttemptStarted
			})
			second := l.get(ask, id).Attempts[1]
			if second.Resumed == nil {
				lost++
				t.Errorf("round %d: experiment %d had %d checkpoints and began from the start: %s", round, id, before[id], second.Anew)
				continue
			}
			behind[max(before[id], second.Resumed.Seq)-second.Resumed.Seq]++
			ask.must("cancel", strconv.FormatUint(id, 10))
		}
		victim.restart()
	}
	t.Logf("%d machines killed; of their jobs %d began from the start; how many checkpoints the others were behind: %v", kills, lost, behind)
}
