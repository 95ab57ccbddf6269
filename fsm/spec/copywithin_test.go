package spec

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

func TestCopyWithin(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"": fsm.DefaultCopyBound, "0": 0, "0s": 0, "0m": 0, "0.5": 500 * time.Millisecond, "90": 90 * time.Second, "1h30m": 90 * time.Minute, "7d": 7 * 24 * time.Hour,
	} {
		requests := []Request{{Config: "cvlab:\n  command: train\n  copy_within: " + text + "\n"}, {Command: []string{"train"}}}
		if text != "" {
			if err := json.Unmarshal([]byte(`{"copy_within": "`+text+`"}`), &requests[1]); err != nil {
				t.Fatal(err)
			}
		}
		for _, r := range requests {
			if got := mustMake(t, r).Spec.CopyBound(); got != want {
				t.Errorf("copy_within %q gives %v, want %v", text, got, want)
			}
		}
	}
}

func TestSeveralMachinesCopyEverySaveByDefault(t *testing.T) {
	for option, want := range map[string]time.Duration{"": 0, "5m": 5 * time.Minute} {
		made := mustMake(t, Request{Config: "cvlab:\n  command: train\n  nodes: 2\n  copy_within: " + option + "\n"})
		if got := made.Spec.CopyBound(); got != want {
			t.Errorf("copy_within %q gives %v, want %v", option, got, want)
		}
	}
}

func TestCopyWithinRefused(t *testing.T) {
	for text, cause := range map[string]string{"-5m": "not between 0 and 7 days", "8d": "not between 0 and 7 days", "soon": "not a duration", "[1m]": "not a duration"} {
		_, err := Make(Request{Config: "cvlab:\n  command: train\n  copy_within: " + text + "\n"}, nil)
		if err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("copy_within %s: %v, want %q", text, err, cause)
		}
	}
	r := Request{CopyWithin: new(Duration(-time.Minute))}
	if err := r.Check(); err == nil || !strings.Contains(err.Error(), `"-1m" is not between`) {
		t.Errorf("a negative flag: %v", err)
	}
}

func TestRerunChangesCopyWithin(t *testing.T) {
	old := mustMake(t, Request{Command: []string{"train"}, CopyWithin: new(Duration(time.Hour))})
	again, err := Again(&old.Spec, 0, Request{CopyWithin: new(Duration(0))})
	if err != nil || again.Spec.CopyBound() != 0 || old.Spec.CopyBound() != time.Hour {
		t.Errorf("the rerun is %+v, %v", again, err)
	}
}
