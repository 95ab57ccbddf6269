package fsm_test

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
)

// A raise that skips versions runs the same migrations as a series of single raises.
func TestRaiseSkipsVersions(t *testing.T) {
	needs.Slow(t)
	// These differ because the two logs have different numbers of entries.
	ofLog := regexp.MustCompile(`(?m)^\{"(format|lines|table":"audit)".*\n|"(audited|keep_index|mark_index|modify_index)":\d+|"fixed_limits":"[^"]*"`)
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
		if diff := cmp.Diff(after(2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 17), after(17)); diff != "" {
			t.Errorf("seed %d (-single steps +one step):\n%s", seed, diff)
		}
	}
}

func TestUnreleasedVersionsAreRefused(t *testing.T) {
	l := foundedAs(t, fsm.Version11)
	before := l.state.View().Digest()
	for version := fsm.Version11 + 1; version < fsm.Version17; version++ {
		found := &fsm.Found{Cluster: "c", Node: machine("a", 1), Version: version}
		if _, err := fsm.New().Apply(1, encode(t, fsm.Entry{Command: found})); !errors.Is(err, fsm.ErrUnreleasedState) {
			t.Errorf("found at %d: %v", version, err)
		}
		raise := encode(t, fsm.Entry{Command: &fsm.Raise{Version: version}})
		if _, err := l.state.Apply(l.state.Index()+1, raise); !errors.Is(err, fsm.ErrUnreleasedState) {
			t.Errorf("raise to %d: %v", version, err)
		}
		text := strings.Replace(string(snapshot(t, l.state)), `"version":11`, fmt.Sprint(`"version":`, version), 1)
		lines := slices.Collect(strings.Lines(text))
		if err := l.state.Restore(bytes.NewReader(sealed(lines[:len(lines)-1]))); !errors.Is(err, fsm.ErrUnreleasedState) {
			t.Errorf("snapshot at %d: %v", version, err)
		}
	}
	if l.state.View().Digest() != before {
		t.Error("refused data changed the state")
	}
}
