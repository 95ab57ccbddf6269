package fsm_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
)

// A script is a story: lines of commands, each followed by what the state machine answered, indented. "show" lists the
// state, "restart" goes on with a replica restored from a snapshot, "wait 10s" moves the proposers' clock, "#" is a remark.
//
//	submit gpus=1 times=2 retries=1      finish 1 user-error exit=1      assign 1 node=a gpu=a-0,a-1
//
// by=NAME and key=KEY go with any command; an attempt is named by its experiment, or as token=1-5, and speaks by its rank 0
// where no node is named. "assign 1 node=a gpu=a-0 others=b:b-0+b-1,c" is a gang of three. After a wanted change:
// go test ./fsm -run Scripts -update
func TestScripts(t *testing.T) {
	paths, err := filepath.Glob("testdata/scripts/*.txt")
	if err != nil || len(paths) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) {
			want, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			got := play(t, string(want))
			if *update {
				if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			if diff := cmp.Diff(string(want), got); diff != "" {
				t.Errorf("(-want +got)\n%s", diff)
			}
		})
	}
}

const indent = "    "

func play(t *testing.T, script string) string { return newLab(t).play(t, script) }

func (l *lab) play(t *testing.T, script string) string {
	var out strings.Builder
	for line := range strings.Lines(script) {
		line = strings.TrimRight(line, "\n")
		if strings.HasPrefix(line, indent) {
			continue // the old answer
		}
		fmt.Fprintln(&out, line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		for answer := range strings.Lines(l.perform(t, line)) {
			fmt.Fprintln(&out, indent+strings.TrimRight(answer, "\n"))
		}
	}
	return out.String()
}

func (l *lab) perform(t *testing.T, line string) string {
	verb, rest, _ := strings.Cut(line, " ")
	a := parseArgs(t, rest)
	switch verb {
	case "show":
		return show(l.state.View())
	case "wait":
		d, err := time.ParseDuration(a.word(0))
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		l.now = l.now.Add(d)
		return ""
	case "queue":
		return queue(l.state.View())
	case "access":
		return access(l.state.View())
	case "activity":
		return activity(l.state.View(), l.now)
	case "audit":
		return audit(l.state.View())
	case "saved":
		if user := a.named["for"]; user != "" {
			return authored(l.state.View().For(user))
		}
		return authored(l.state.View())
	case "usage":
		return usage(l.state.View(), l.now)
	case "restart":
		before := digest(l.state)
		l.state = restored(t, snapshot(t, l.state))
		if digest(l.state) != before || l.state.Index() != uint64(len(l.log)) {
			t.Errorf("%s: the restored replica differs", line)
		}
		return ""
	}
	c := command(t, l, verb, a)
	if c == nil {
		t.Fatalf("%q is no command of a script", line)
	}
	by := a.named["by"]
	if by == "" {
		by = "ana"
	}
	return answer(l.apply(fsm.Entry{By: by, Key: a.named["key"], Command: c}))
}

func answer(r fsm.Result) string {
	s := string(r.Code)
	if n := len(r.Experiments); n > 0 {
		s += fmt.Sprintf(" %v", r.Experiments)
	}
	if !r.Token.IsZero() {
		s += " " + r.Token.String()
	}
	if r.Node != "" {
		s += " " + r.Node
	}
	if r.Saved > 0 {
		s += fmt.Sprintf(" %d", r.Saved)
	}
	if r.Behind > 0 {
		s += fmt.Sprintf(" past %v, %d in all", r.Overtaken, r.Behind)
	}
	if !r.Message.IsZero() {
		s += ": " + r.Message.String()
	}
	return s
}
