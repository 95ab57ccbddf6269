//go:build full

package faults

import "testing"

func TestWhatNodesMustNotSay(t *testing.T) {
	for line, want := range map[string]bool{
		`level=ERROR msg="invariant I2 is broken: two open attempts"`: true,
		`panic: runtime error: index out of range`:                    true,
		`fatal error: all goroutines are asleep - deadlock!`:          true,
		`level=WARN msg="a lease has run out"`:                        false,
		`level=INFO msg=ended message="panic: the job's own"`:         false,
	} {
		if brokenRule(line) != want {
			t.Errorf("%s: want %v", line, want)
		}
	}
	for text, want := range map[string]bool{
		"time=… level=INFO msg=x\ncvlab: open consensus log: raft.db is damaged; join again as a new node\n": true,
		"time=… level=INFO msg=x\n": false,
		"cvlab: EOF\n":              false,
		"cvlab: something that is a sentence\npanic: page 7 already freed\n\ngoroutine 1 [running]:\n": false,
		"fatal error: unexpected signal\n": false,
		"":                                 false,
	} {
		if refusal([]byte(text)) != want {
			t.Errorf("%q: want %v", text, want)
		}
	}
}

func TestALeakIsMoreThanAFewFiles(t *testing.T) {
	for _, c := range []struct {
		before, after, few int
		want               bool
	}{{100, 100, 15, true}, {100, 50, 15, true}, {100, 115, 15, true}, {100, 116, 15, false}, {1000, 1050, 15, true}, {1000, 1051, 15, false}} {
		if got := notMore(c.before, c.after, c.few); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
