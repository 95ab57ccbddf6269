//go:build full

package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

func TestOnlyTheFirstStartCreatesAJoinToken(t *testing.T) {
	t.Parallel()
	l := newLab(t, 1)
	first := l.machines[0]
	banners := func(m *machine, count int) (said string) {
		l.eventually(30*time.Second, "the banner", func() bool {
			text, _ := os.ReadFile(m.Dir + ".log")
			said = string(text)
			return strings.Count(said, "submit   cvlab run") == count
		})
		return said
	}
	creators := func() (names []string) {
		tokens, err := first.client().Tokens(t.Context())
		l.must(err)
		for _, a := range tokens {
			if a.Kind == fsm.AccessJoin {
				names = append(names, a.By)
			}
		}
		return names
	}
	printed := regexp.MustCompile(`cvj1_\w+`).FindString(banners(first, 1))
	first.kill()
	first.restart()
	if said := banners(first, 2); strings.Count(said, "cvj1_") != 1 || strings.Count(said, "/login?code=") < 2 {
		t.Errorf("want a sign-in link at each start, and a join token at the first:\n%s", said)
	}

	second := l.machine("m2")
	second.join(first, printed)
	banners(second, 1)
	l.eventually(30*time.Second, "the second machine's own token", func() bool {
		return strings.Count(first.must("token", "list"), "node-") == 2
	})
	second.must("token", "create", "--join")
	l.eventually(30*time.Second, "the second machine's join tokens", func() bool { return slices.Equal(creators(), []string{"m1", "m2", "m2"}) })
	first.must("machine", "remove", "m2")
	if got := creators(); !slices.Equal(got, []string{"m1"}) {
		t.Errorf("after the removal of m2, there are join tokens of %q", got)
	}
}
