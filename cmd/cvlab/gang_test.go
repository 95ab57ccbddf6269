//go:build full

package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// gangJob is the argument with which this test binary is a job on several machines instead of a test.
const gangJob = "train-together"

// trainTogether is one rank of a small data-parallel training: in every epoch rank 0 adds up what all have, tells the sum, and
// keeps a checkpoint. It finds the others by its environment alone, and tells the witness of each epoch it has done. It ends when
// the file "go" is there, and fails when a rank is missing or is in another epoch.
func trainTogether(witness string) error {
	rank, err1 := strconv.Atoi(os.Getenv("NODE_RANK"))
	nodes, err2 := strconv.Atoi(os.Getenv("NNODES"))
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	peers, err := gather(rank, nodes)
	if err != nil {
		return err
	}
	epoch := 0
	if from := os.Getenv("CVLAB_RESUME_FROM"); from != "" {
		text, err := os.ReadFile(from)
		if err != nil {
			return err
		}
		if epoch, err = strconv.Atoi(string(text)); err != nil {
			return err
		}
		fmt.Println("resumes at epoch", epoch)
	}
	for over := false; !over; {
		epoch++
		if over, err = reduce(rank, peers, epoch, filepath.Join(witness, "go")); err != nil {
			return fmt.Errorf("epoch %d: %w", epoch, err)
		}
		fmt.Printf("rank %d of %d: epoch %d\n", rank, nodes, epoch)
		beat := fmt.Sprintf("%s:%d:%d\n", os.Getenv("CVLAB_ATTEMPT"), rank, epoch)
		if err := appendFile(filepath.Join(witness, os.Getenv("CVLAB_EXPERIMENT")), beat); err != nil {
			return err
		}
		if rank == 0 && epoch%10 == 0 {
			at := filepath.Join(os.Getenv("CVLAB_CKPT_DIR"), "epoch")
			if err := errors.Join(os.WriteFile(at+".tmp", []byte(strconv.Itoa(epoch)), 0o644), os.Rename(at+".tmp", at+strconv.Itoa(epoch))); err != nil {
				return err
			}
		}
		time.Sleep(50 * time.Millisecond) // the work
	}
	return nil
}

// gather connects rank 0 with all others.
func gather(rank, nodes int) (peers []*bufio.ReadWriter, err error) {
	at := net.JoinHostPort(os.Getenv("MASTER_ADDR"), os.Getenv("MASTER_PORT"))
	add := func(c net.Conn) { peers = append(peers, bufio.NewReadWriter(bufio.NewReader(c), bufio.NewWriter(c))) }
	if rank == 0 {
		l, err := net.Listen("tcp", at)
		if err != nil {
			return nil, err
		}
		for range nodes - 1 {
			c, err := l.Accept()
			if err != nil {
				return nil, err
			}
			add(c)
		}
		return peers, nil
	}
	for range 600 { // rank 0 may begin a little later
		c, err := net.Dial("tcp", at)
		if err == nil {
			add(c)
			return peers, nil
		}
		time.Sleep(50 * time.Millisecond)
	}
	return nil, fmt.Errorf("rank 0 does not listen at %s", at)
}

// reduce has all ranks agree on the epoch, and on whether it is the last.
func reduce(rank int, peers []*bufio.ReadWriter, epoch int, last string) (over bool, err error) {
	if rank > 0 {
		fmt.Fprintln(peers[0], epoch)
		if err := peers[0].Flush(); err != nil {
			return false, err
		}
		word, err := peers[0].ReadString('\n')
		return word == "over\n", err
	}
	for _, p := range peers {
		word, err := p.ReadString('\n')
		if err != nil || word != strconv.Itoa(epoch)+"\n" {
			return false, fmt.Errorf("another rank is at %q: %w", word, err)
		}
	}
	_, missing := os.Stat(last)
	for _, p := range peers {
		fmt.Fprintln(p, map[bool]string{true: "over", false: "on"}[missing == nil])
		if err := p.Flush(); err != nil {
			return false, err
		}
	}
	return missing == nil, nil
}

func appendFile(path, text string) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = io.WriteString(f, text)
	return errors.Join(err, f.Close())
}

// epochs gives what the witness has of each attempt: the epochs by rank.
func (l *lab) epochs(id uint64) map[int]map[int][]int {
	all := map[int]map[int][]int{}
	for _, word := range l.witnessed(id) {
		var attempt, rank, epoch int
		if _, err := fmt.Sscanf(word, "%d:%d:%d", &attempt, &rank, &epoch); err != nil {
			l.t.Fatalf("the witness has %q", word)
		}
		if all[attempt] == nil {
			all[attempt] = map[int][]int{}
		}
		all[attempt][rank] = append(all[attempt][rank], epoch)
	}
	return all
}

// powerOff ends the machine's node and all that it runs, as pulling the plug does.
func (m *machine) powerOff() {
	m.kill()
	killSupervisorsAtOnce(m.Dir) // the jobs die with them
}

// Two of three machines train together, and the plug of one is pulled. The other part is stopped, the whole goes on from rank
// 0's checkpoint on the machines that are left, and at no time does half of it train.
func TestGangSurvivesAMachine(t *testing.T) {
	needs.Machine(t)
	t.Parallel()
	l := newLabWith(t, []string{"CVLAB_TEST_LEASE=6s,1s"}, 3, "--cpu-slots", "1")
	self, err := os.Executable()
	l.must(err)
	id := l.submit(l.machines[0], api.AddRequest{Command: []string{self, gangJob, l.witness}, Device: "cpu", Nodes: 2})
	l.eventually(60*time.Second, "twenty epochs", func() bool { return len(l.epochs(id)[1][1]) >= 20 })
	big := l.submit(l.machines[0], api.AddRequest{Command: []string{"true"}, Device: "cpu", Nodes: 4})
	l.eventually(20*time.Second, "the reason of one that is too big", func() bool {
		return strings.HasPrefix(l.machines[0].must("why", word(big)), "Needs 4 machines with 1 free CPU slot each; the cluster has only 3 machines\n")
	})
	d := l.get(l.machines[0], id)
	if len(d.Nodes) != 2 || d.Nodes[0] == d.Nodes[1] {
		t.Fatalf("it runs on %v", d.Nodes)
	}
	l.eventually(20*time.Second, "a checkpoint", func() bool { return len(l.get(l.machines[0], id).Checkpoints) > 0 })
	lost := l.machines[slices.IndexFunc(l.machines, func(m *machine) bool { return m.Name == d.Nodes[1] })]
	lost.powerOff()
	_, others := l.leader()
	ask := others[0]
	l.eventually(120*time.Second, "the second attempt", func() bool { return len(l.epochs(id)[2][1]) >= 2 })
	for rank := range 2 {
		if out := ask.must("logs", word(id), "--rank", strconv.Itoa(rank)); !strings.Contains(out, fmt.Sprintf("rank %d of 2: epoch ", rank)) || !strings.Contains(out, "resumes at epoch") {
			t.Errorf("rank %d says:\n%s", rank, out)
		}
	}
	l.letGo()
	d = l.waitStatus(ask, id, fsm.Completed)
	if len(d.Attempts) != 2 || d.Attempts[0].Class != fsm.ClassNodeLost || !strings.Contains(d.Attempts[0].Sentence, lost.Name) || slices.Contains(d.Nodes, lost.Name) {
		t.Errorf("attempts %+v", d.Attempts)
	}
	if out := ask.must("show", word(id)); !strings.Contains(out, "2 machines") || !strings.Contains(out, "rank 1") {
		t.Errorf("show says:\n%s", out)
	}
	epochs := l.epochs(id)
	for attempt, ranks := range epochs {
		if n := len(ranks[0]) - len(ranks[1]); len(ranks) != 2 || n < -1 || n > 1 {
			t.Errorf("attempt %d did %v: half of it trained alone", attempt, ranks)
		}
	}
	if first := epochs[2][0][0]; first < 11 || first > len(epochs[1][0])+1 || first%10 != 1 || epochs[2][1][0] != first {
		t.Errorf("it goes on at epoch %d and %d", first, epochs[2][1][0])
	}
}
