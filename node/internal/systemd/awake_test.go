package systemd

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/deveronica/cvlab/node/internal/fixture"
)

type release func()

// Close calls the function.
func (r release) Close() error { r(); return nil }

// The machine may sleep when nothing runs, and a single lock covers all running experiments.
func TestAwakeWhileExperimentsRun(t *testing.T) {
	var busy, refuses atomic.Bool
	var held, asked, looks atomic.Int32
	a := &Awake{Busy: func() bool { looks.Add(1); return busy.Load() }, Every: time.Millisecond, Logger: fixture.Quiet(), Hold: func() (io.Closer, error) {
		if asked.Add(1); refuses.Load() {
			return nil, errors.New("not allowed")
		}
		held.Add(1)
		return release(func() { held.Add(-1) }), nil
	}}
	refuses.Store(true)
	ctx, cancel := context.WithCancel(t.Context())
	wait := fixture.Go(func() {
		if err := a.Run(ctx); !errors.Is(err, context.Canceled) {
			t.Errorf("ended with %v", err)
		}
	})
	busy.Store(true)
	fixture.Until(t, "a refusal", func() bool { return asked.Load() == 1 })
	looks.Store(0)
	fixture.Until(t, "it to look again", func() bool { return looks.Load() > 3 })
	refuses.Store(false)
	busy.Store(false)
	looks.Store(0)
	fixture.Until(t, "it to see that nothing runs", func() bool { return looks.Load() > 1 })
	busy.Store(true)
	fixture.Until(t, "it to be held awake", func() bool { return held.Load() == 1 })
	busy.Store(false)
	fixture.Until(t, "it to be let go", func() bool { return held.Load() == 0 })
	busy.Store(true)
	fixture.Until(t, "it to be held again", func() bool { return held.Load() == 1 })
	if n := asked.Load(); n != 3 {
		t.Errorf("asked %d times, want once each time that something runs", n)
	}
	cancel()
	wait()
	if held.Load() != 0 {
		t.Error("the node has ended and still holds the machine awake")
	}
}
