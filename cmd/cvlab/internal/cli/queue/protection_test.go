package queue

import (
	"testing"
	"time"

	"github.com/deveronica/cvlab/ui/api"
)

func TestProtectionText(t *testing.T) {
	now := time.Now()
	saved := now.Add(-4 * time.Minute)
	for want, p := range map[string]*api.Protection{
		"":                                  nil,
		"no save is on another machine yet": {NewestAt: now},
		"the save from 4m00s ago":           {SavedAt: &saved, NewestAt: saved},
		"the save from 4m00s ago; a newer one is being copied":      {SavedAt: &saved, NewestAt: now},
		"the save from 4m00s ago; a newer one is copied within 10m": {SavedAt: &saved, NewestAt: now, CopyWithin: 600},
	} {
		if got := protectionText(p, now); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
