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

// Awake prevents automatic sleep while experiments run on the machine. Desktops suspend after a
// period without user input.
type Awake struct {
	Busy func() bool
	// Hold inhibits sleep until the returned value is closed.
	Hold func() (io.Closer, error)
	// Every is the polling interval. No machine sleeps within minutes of a start.
	Every  time.Duration
	Logger *slog.Logger
}

// Run keeps the machine awake while it is busy, until ctx is done.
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
	for asked := false; ; { // once per busy period: a retry would fail too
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

// inhibitor holds a lock file from systemd-logind and the connection it was obtained on.
type inhibitor struct {
	file io.Closer
	bus  *login1.Conn
}

// Close releases the lock.
func (i *inhibitor) Close() error {
	err := i.file.Close()
	i.bus.Close()
	return err
}

// HoldAwake takes a systemd-logind lock that inhibits sleep. If this account is not allowed to, it
// inhibits only idle sleep.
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
