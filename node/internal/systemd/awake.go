package systemd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/coreos/go-systemd/v22/login1"

	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// Awake keeps a machine from going to sleep by itself while experiments run on it: a desktop does, when nobody touches it for a while.
type Awake struct {
	Busy func() bool
	// Hold asks for the machine to stay awake until the answer is closed.
	Hold func() (io.Closer, error)
	// Every is how often it looks; no machine sleeps within minutes of a start.
	Every  time.Duration
	Logger *slog.Logger
}

// Run holds the machine awake as long as it is busy, until ctx ends.
func (a *Awake) Run(ctx context.Context) error {
	var held io.Closer
	release := func() {
		if held != nil {
			if err := held.Close(); err != nil {
				a.Logger.Warn("could not release the sleep inhibitor", "error", err)
			}
			held = nil
		}
	}
	defer release()
	for asked := false; ; { // once for all that runs at a time: a refusal would stay one
		switch busy := a.Busy(); {
		case !busy:
			asked = false
			release()
		case !asked:
			asked = true
			var err error
			if held, err = a.Hold(); err != nil {
				a.Logger.InfoContext(ctx, "cannot prevent automatic suspend, which would pause experiments; disable it in this machine's power settings", "reason", err)
			}
		}
		if err := backoff.Sleep(ctx, a.Every); err != nil {
			return err
		}
	}
}

// inhibitor is a file that systemd-logind has given, and the connection over which it did.
type inhibitor struct {
	file io.Closer
	bus  *login1.Conn
}

// Close ends the lock.
func (i *inhibitor) Close() error {
	err := i.file.Close()
	i.bus.Close()
	return err
}

// HoldAwake takes a lock of systemd-logind against sleep, or where this account may not, at least against sleep for want of a user.
func HoldAwake() (io.Closer, error) {
	bus, err := login1.New()
	if err != nil {
		return nil, fmt.Errorf("inhibit sleep with systemd-logind: %w", err)
	}
	var all error
	for _, what := range []string{"sleep:idle", "idle"} {
		file, err := bus.Inhibit(what, "cvlab", "experiments are running", "block")
		if err == nil {
			return &inhibitor{file: file, bus: bus}, nil
		}
		all = errors.Join(all, err)
	}
	bus.Close()
	return nil, fmt.Errorf("inhibit sleep with systemd-logind: %w", all)
}
