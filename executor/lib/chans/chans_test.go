package chans_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/executor/lib/chans"
)

func TestNotificationsCoalesce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := make(chan struct{}, 1)
		chans.Notify(c)
		chans.Notify(c)
		if err := chans.Wait(t.Context(), c); err != nil {
			t.Fatal(err)
		}
		if chans.WaitUpTo(t.Context(), c, time.Hour) || chans.IsClosed(c) {
			t.Error("received a second notification")
		}
		close(c)
		if !chans.WaitUpTo(t.Context(), c, time.Hour) || !chans.IsClosed(c) {
			t.Error("missed that the channel is closed")
		}
	})
}

func TestWaitsEndWithTheirContext(t *testing.T) {
	ctx, cancel := context.WithCancelCause(t.Context())
	cause := errors.New("stopped")
	cancel(cause)
	c := make(chan struct{})
	if err := chans.Wait(ctx, c); !errors.Is(err, context.Canceled) {
		t.Errorf("Wait: %v", err)
	}
	if chans.WaitUpTo(ctx, c, time.Hour) {
		t.Error("WaitUpTo received from an empty channel")
	}
	if _, err := chans.Acquire(ctx, c); !errors.Is(err, cause) {
		t.Errorf("Acquire: %v", err)
	}
}
