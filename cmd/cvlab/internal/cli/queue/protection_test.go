package queue

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
)

func TestProtectionText(t *testing.T) {
	now := time.Now()
	saved := now.Add(-4 * time.Minute)
	for want, p := range map[string]*api.Protection{
		"":                                  nil,
		"no save is on another machine yet": {NewestAt: now},
		"the newest save, from 4m00s ago":   {SavedAt: &saved, NewestAt: saved},
		"the save from 4m00s ago; a newer one is being copied":      {SavedAt: &saved, NewestAt: now},
		"the save from 4m00s ago; a newer one is copied within 10m": {SavedAt: &saved, NewestAt: now, CopyWithin: 600},
	} {
		if got := protectionText(p, now); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestProtectionIsShownOnlyOnATerminal(t *testing.T) {
	d := shown{Detail: api.Detail{Protection: &api.Protection{}}}
	screen, pipe := &term.Buffer{Width: 200}, &bytes.Buffer{}
	for _, ios := range []*term.IO{{Stdout: screen}, {Stdout: pipe}} {
		if err := printDetail(ios, 7, d); err != nil {
			t.Fatal(err)
		}
	}
	if !strings.Contains(screen.String(), "no save is on") || strings.Contains(pipe.String(), "protected") {
		t.Errorf("the terminal shows:\n%s\nThe pipe gets:\n%s", screen, pipe)
	}
}
