package consensus

import (
	"fmt"
	"testing"

	"github.com/hashicorp/raft"
)

func TestCommitNotices(t *testing.T) {
	const term = 7
	entry := func(index uint64) *raft.Log { return &raft.Log{Index: index, Term: term} }
	// told gives what a follower would be told, as entry/commit index.
	told := func(list []commitNotice) string {
		text := ""
		for _, m := range list {
			text += fmt.Sprintf("%s %d/%d ", m.to, m.request.PrevLogEntry, m.request.LeaderCommitIndex)
		}
		return text
	}
	send := func(t *commitNotices, prev, commit uint64, entries ...*raft.Log) func(bool) {
		return t.sending("b", "b@x:1", &raft.AppendEntriesRequest{Term: term, PrevLogEntry: prev, PrevLogTerm: term, LeaderCommitIndex: commit, Entries: entries})
	}
	for _, c := range []struct {
		name string
		do   func(t *commitNotices)
		term uint64
		last uint64 // the leader's newest entry; 11 is committed
		want string
	}{
		{"it has the entry", func(t *commitNotices) { send(t, 10, 10, entry(11))(true) }, term, 11, "b 11/11 "},
		{"it has not answered", func(t *commitNotices) { send(t, 10, 10, entry(11)) }, term, 11, ""},
		{"it did not take it", func(t *commitNotices) { send(t, 10, 10, entry(11))(false) }, term, 11, ""},
		{"it knows", func(t *commitNotices) { send(t, 10, 10, entry(11))(true); send(t, 11, 11)(true) }, term, 11, ""},
		{"raft is speaking to it", func(t *commitNotices) { send(t, 10, 10, entry(11))(true); send(t, 11, 10) }, term, 11, ""},
		{"raft will send it more", func(t *commitNotices) { send(t, 10, 10, entry(11))(true) }, term, 12, ""},
		{"that was another term", func(t *commitNotices) { send(t, 10, 10, entry(11))(true) }, term + 1, 11, ""},
	} {
		n := newCommitNotices()
		c.do(n)
		if got := told(n.next(c.term, 11, c.last)); got != c.want {
			t.Errorf("%s: told %q, want %q", c.name, got, c.want)
		}
		if got := told(n.next(c.term, 11, c.last)); got != "" {
			t.Errorf("%s: told again: %q", c.name, got)
		}
	}
}

// The majority may be others: then an entry is committed before a slow follower has it.
func TestASlowFollowerIsToldWhenItAnswers(t *testing.T) {
	n := newCommitNotices()
	answered := n.sending("b", "b@x:1", &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 1, PrevLogTerm: 1, LeaderCommitIndex: 1, Entries: []*raft.Log{{Index: 2, Term: 1}}})
	if list := n.next(1, 2, 2); len(list) != 0 {
		t.Fatalf("told before it answered: %v", list)
	}
	answered(true)
	select {
	case <-n.due:
	default:
		t.Fatal("nobody was woken")
	}
	if list := n.next(1, 2, 2); len(list) != 1 {
		t.Errorf("told %d times", len(list))
	}
}
