package fsm_test

import (
	"bytes"
	"regexp"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
)

// A raise that skips versions runs the same migrations as a series of single raises.
func TestRaiseSkipsVersions(t *testing.T) {
	// These differ because the two logs have different numbers of entries.
	ofLog := regexp.MustCompile(`(?m)^\{"(format|lines|table":"audit)".*\n|"(audited|mark_index|modify_index)":\d+`)
	for seed := range 10 {
		log := randomLog(seed, founded(fsm.Oldest))
		after := func(versions ...int) string {
			state := fsm.New()
			apply := func(entry []byte) fsm.Result {
				r, err := state.Apply(state.Index()+1, entry)
				if err != nil {
					t.Fatal(err)
				}
				return r
			}
			for _, entry := range log {
				apply(entry)
			}
			at := state.View().Time().Add(time.Hour)
			for _, version := range versions {
				entry, err := fsm.Encode(fsm.Entry{At: at, Command: &fsm.Raise{Version: version}})
				if err != nil {
					t.Fatal(err)
				}
				if r := apply(entry); r.Refused() {
					t.Fatalf("raise to %d: %s", version, r.Message)
				}
			}
			var b bytes.Buffer
			if err := state.View().Write(&b); err != nil {
				t.Fatal(err)
			}
			return ofLog.ReplaceAllString(b.String(), "")
		}
		if diff := cmp.Diff(after(2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12), after(12)); diff != "" {
			t.Errorf("seed %d (-single steps +one step):\n%s", seed, diff)
		}
	}
}
