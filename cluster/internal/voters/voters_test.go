package voters

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
)

func TestWantedVoters(t *testing.T) {
	want := []int{1, 1, 1, 3, 3, 5, 5, 5, 5}
	for n, w := range want {
		if got := Wanted(n); got != w {
			t.Errorf("V(%d) = %d, want %d", n, got, w)
		}
	}
	if got := Wanted(100); got != 5 {
		t.Errorf("V(100) = %d, want 5", got)
	}
}

// TestChooseVoters reads stories: a title, one machine a line, "->", and the changes that must come out. A machine is
// its ID and words: member, server, voter, leader, steady=D, away=D, closed=D, replaced, leaving, room=NAME. Without away it is alive; closed is one that
// gossip hears well and that the leader has not reached for so long.
func TestChooseVoters(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no stories: %v", err)
	}
	for _, file := range files {
		for _, s := range readStories(t, file) {
			t.Run(s.title, func(t *testing.T) {
				rule := Rule{Steady: 2 * time.Second, Away: time.Minute}
				var got []string
				for _, c := range rule.Choose(s.all) {
					got = append(got, c.Do+" "+c.ID)
				}
				if diff := cmp.Diff(got, s.want); diff != "" {
					t.Errorf("got (-) want (+):\n%s", diff)
				}
			})
		}
	}
}

type story struct {
	title string
	all   []Standing
	want  []string
}

func readStories(t *testing.T, file string) []story {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var stories []story
	for in := bufio.NewScanner(f); in.Scan(); {
		line := strings.TrimSpace(in.Text())
		if title, ok := strings.CutPrefix(line, "# "); ok {
			stories = append(stories, story{title: title})
			continue
		}
		if line == "" {
			continue
		}
		s := &stories[len(stories)-1]
		if outcome, ok := strings.CutPrefix(line, "->"); ok {
			if outcome = strings.TrimSpace(outcome); outcome != "" {
				s.want = append(s.want, outcome)
			}
			continue
		}
		st, err := parseStanding(line)
		if err != nil {
			t.Fatalf("%s: %q: %v", file, line, err)
		}
		s.all = append(s.all, st)
	}
	return stories
}

func parseStanding(line string) (Standing, error) {
	words := strings.Fields(line)
	s := Standing{ID: words[0], Alive: true}
	for _, w := range words[1:] {
		name, value, _ := strings.Cut(w, "=")
		var d time.Duration
		if value != "" && name != "room" {
			var err error
			if d, err = time.ParseDuration(value); err != nil {
				return s, err
			}
		}
		switch name {
		case "member":
			s.Member = true
		case "server":
			s.Server = true
		case "voter":
			s.Server, s.Voter = true, true
		case "leader":
			s.Server, s.Voter, s.Leader = true, true, true
		case "steady":
			s.Steady = d
		case "away":
			s.Alive, s.Away = false, d
		case "closed":
			alive, ready := consensus.Contact{}.Counts(true, true, 1)
			if s.Alive = alive; !alive {
				s.Away = d
			}
			if ready {
				s.Steady = d
			}
		case "replaced":
			s.Replaced = true
		case "leaving":
			s.Leaving = true
		case "room":
			s.Room = value
		default:
			return s, fmt.Errorf("word %q", w)
		}
	}
	return s, nil
}

// Whatever the changes, carried out one after the other they settle, and never at two voters or at none.
func TestChooseVotersSettles(t *testing.T) {
	rule := Rule{Steady: 2 * time.Second, Away: time.Minute}
	for n := 1; n <= 9; n++ {
		for deadMask := range 1 << (n - 1) {
			rooms := []string{"a", "a", "a", "b", "", "b", "c", "a", "c"}
			all := make([]Standing, n)
			for i := range all {
				all[i] = Standing{ID: fmt.Sprint(i), Member: true, Server: i == 0, Voter: i == 0, Leader: i == 0, Alive: true, Steady: time.Hour, Room: rooms[(i+deadMask)%len(rooms)]}
				if i > 0 && deadMask>>(i-1)&1 == 1 {
					all[i].Alive, all[i].Steady, all[i].Away = false, 0, time.Hour
				}
			}
			rounds := 0
			for ; rounds < 50; rounds++ {
				changes := rule.Choose(all)
				if len(changes) == 0 {
					break
				}
				for _, c := range changes {
					perform(all, c)
				}
				if v := countVoters(all); v%2 == 0 {
					t.Fatalf("%d machines, dead %b: a round ends at %d voters", n, deadMask, v)
				}
			}
			if rounds == 50 {
				t.Fatalf("%d machines, dead %b: never settles", n, deadMask)
			}
		}
	}
}

func perform(all []Standing, c Change) {
	for i := range all {
		if all[i].ID != c.ID {
			continue
		}
		switch c.Do {
		case AddNonvoter:
			all[i].Server = true
		case Promote:
			all[i].Server, all[i].Voter = true, true
		case Demote:
			all[i].Voter = false
		case RemoveServer:
			all[i].Server, all[i].Voter = false, false
		}
	}
}

func countVoters(all []Standing) int {
	n := 0
	for _, s := range all {
		if s.Voter {
			n++
		}
	}
	return n
}
