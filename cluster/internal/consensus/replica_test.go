package consensus

import (
	"bytes"
	"os"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/executor/testlib/leaks"
	"github.com/deveronica/cvlab/fsm"
)

func TestMain(m *testing.M) { os.Exit(leaks.Verify(m.Run())) }

// Raft reaches the replayed entries later, and must neither apply them twice nor snapshot them
// under an older index.
func TestReplayedEntriesAreAppliedOnce(t *testing.T) {
	submit := &fsm.Submit{Spec: fsm.Spec{Project: "p", Priority: fsm.Normal, Command: []string{"true"}, Device: fsm.Device{Kind: fsm.DeviceCPU}}}
	entries := map[uint64]*raft.Log{1: {Index: 1, Type: raft.LogConfiguration}}
	for i, c := range []fsm.Command{
		&fsm.Found{Cluster: "c", Name: "lab", Node: fsm.Node{ID: "n", Name: "gpu1"}}, submit, submit,
	} {
		data, err := fsm.Encode(fsm.Entry{By: "ana", At: time.Unix(int64(i), 0), Command: c})
		if err != nil {
			t.Fatal(err)
		}
		entries[uint64(i)+2] = &raft.Log{Index: uint64(i) + 2, Type: raft.LogCommand, Data: data}
	}
	read := func(index uint64, l *raft.Log) error {
		if entries[index] == nil {
			return raft.ErrLogNotFound
		}
		*l = *entries[index]
		return nil
	}
	r := NewReplica()
	r.replay(read, 0, 3)
	if got := r.State.View().Counts()[fsm.Pending]; got != 1 || r.State.Index() != 3 {
		t.Fatalf("%d experiments at %d, want what is known to be committed", got, r.State.Index())
	}
	r.Apply(entries[2])
	if _, err := r.Snapshot(); err == nil {
		t.Error("a snapshot at entry 2 holds entry 3")
	}
	r.Apply(entries[3])
	r.Apply(entries[4])
	if got := r.State.View().Counts()[fsm.Pending]; got != 2 {
		t.Errorf("%d experiments, want 2", got)
	}
	if _, err := r.Snapshot(); err != nil {
		t.Error(err)
	}
}

func TestAFetchedStateIsVerified(t *testing.T) {
	var b bytes.Buffer
	v := fsm.New().View()
	if err := v.Write(&b); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name   string
		data   []byte
		index  uint64
		digest string
		ok     bool
	}{
		{"intact", b.Bytes(), 0, digestOf(v), true},
		{"another digest", b.Bytes(), 0, "00", false},
		{"another index", b.Bytes(), 1, digestOf(v), false},
		{"truncated", b.Bytes()[:b.Len()-2], 0, digestOf(v), false},
	} {
		if _, err := ReadState(bytes.NewReader(c.data), c.index, c.digest); (err == nil) != c.ok {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}
