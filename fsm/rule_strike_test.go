package fsm_test

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

// The state stores run time history under these names, so they must never change.
func TestLongProgramNamesAreCutBetweenCharacters(t *testing.T) {
	x := func(n int) string { return strings.Repeat("x", n) }
	for want, command := range map[string][]string{
		"true " + x(95):   {"true", x(700)},
		x(100):            {x(100), "more"},
		x(99) + " ":       {x(99), "more"},
		x(98):             {x(98) + "한글"},
		"a\uFFFD \uFFFDb": {"a\xff\xff", "\xffb"},
	} {
		if got := (&fsm.Spec{Command: command}).Program(); got != want {
			t.Errorf("%q is named %q, want %q", command, got, want)
		}
	}
}
