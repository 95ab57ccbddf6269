//go:build full

package supervisor

import (
	"context"
	"sync"
	"testing"
	"time"
)

// The newest time counts; one that has passed rings at once, as after a sleep of the machine.
func TestAlarm(t *testing.T) {
	a, err := newAlarm()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { a.run(ctx) })
	for _, at := range []time.Duration{Boottime() + time.Hour, 0, Boottime() + time.Millisecond, 1} {
		if err := a.set(at); err != nil {
			t.Fatal(err)
		}
		if at == 0 || at > Boottime()+time.Minute {
			continue
		}
		<-a.rings
		if now := Boottime(); now < at {
			t.Errorf("rang at %s for %s", now, at)
		}
	}
	cancel()
	running.Wait()
}
