//go:build full

package node

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/node/internal/fixture"
)

func TestInventoryIsAnnounced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		changed := make(chan struct{})
		var announced atomic.Int32
		var well atomic.Bool
		a := &announcer{changed: func() <-chan struct{} { return changed }, logger: fixture.Quiet(), announce: func(context.Context) error {
			if announced.Add(1); well.Load() {
				return nil
			}
			return errors.New("no majority")
		}}
		ctx, cancel := context.WithCancel(t.Context())
		wait := fixture.Go(func() { _ = a.Run(ctx) })
		<-time.After(3*time.Second + time.Millisecond)
		well.Store(true)
		<-time.After(announceEvery / 2) // after that, the periodic announcement is due
		if n := announced.Load(); n != 5 {
			t.Errorf("tried %d times, want once a second until it was taken", n)
		}
		changed <- struct{}{}
		synctest.Wait()
		if announced.Load() != 6 {
			t.Error("a change was not announced")
		}
		cancel()
		wait()
	})
}
