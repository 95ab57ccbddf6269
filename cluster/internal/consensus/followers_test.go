package consensus

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// TestWhoFollows reads scenarios for one follower, each with a title and timed events in the
// leader's term. "heartbeat" and "entry" are acknowledged messages, "confirms" is a response that
// adds no new entry, "refuses" is one that rejects the entries, and "nothing" is no response. "?"
// queries the status.
func TestWhoFollows(t *testing.T) {
	f, err := os.Open("testdata/followers.txt")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	const term = 3
	var (
		title string
		know  *followers
		had   bool
		began = time.Now()
	)
	for in := bufio.NewScanner(f); in.Scan(); {
		line := strings.TrimSpace(in.Text())
		if name, is := strings.CutPrefix(line, "# "); is {
			title = name
			know = newFollowers(Timing{RPC: 3 * time.Second, Commit: 250 * time.Millisecond})
			had = strings.Contains(name, "had entries")
			continue
		}
		if line == "" {
			continue
		}
		at, what, _ := strings.Cut(line, " ")
		d, err := time.ParseDuration(at)
		if err != nil {
			t.Fatalf("%s: %q: %v", title, line, err)
		}
		now := began.Add(d)
		if want, asks := strings.CutPrefix(what, "? "); asks {
			c := know.look("b", term, had, now)
			got := strings.Join(strings.Fields(fmt.Sprint(word(c.Reached, "reached"), word(c.Follows, "follows"), word(c.Took, "took"))), " ")
			if got == "" {
				got = "no"
			}
			if got != want {
				t.Errorf("%s, at %s: %s, want %s", title, at, got, want)
			}
			continue
		}
		m := &raft.AppendEntriesRequest{Term: term}
		answer := &raft.AppendEntriesResponse{Success: true}
		failure := error(nil)
		switch what {
		case "heartbeat":
		case "entry":
			m.PrevLogEntry = 7
			m.PrevLogTerm = term - 1
			m.Entries = []*raft.Log{{Index: 8, Term: term}}
		case "confirms":
			m.PrevLogEntry = 7
			m.PrevLogTerm = term - 1
		case "refuses":
			m.PrevLogEntry = 7
			m.PrevLogTerm = term - 1
			answer.Success = false
		case "nothing":
			failure = errors.New("i/o timeout")
		default:
			t.Fatalf("%s: %q", title, line)
		}
		know.sending("b", m, now)(answer, failure, now)
	}
}

func word(is bool, w string) string {
	if is {
		return " " + w
	}
	return ""
}
