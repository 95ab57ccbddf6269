// Package systemd reports readiness and liveness to systemd, and keeps the machine from suspending
// while experiments run.
package systemd

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/chans"
)

// Notifier tells systemd that the node is ready, and that it is alive, where systemd has asked to
// be told.
type Notifier struct {
	// Ready is closed once the node answers.
	Ready <-chan struct{}
	// Alive reports whether the node still makes progress; only then systemd is told so.
	Alive func(ctx context.Context) error
	// Exiting reports whether the process ends with the node. It goes on where the node joins
	// another cluster, and systemd would kill a service that has said to stop and does not.
	Exiting func() bool
	Logger  *slog.Logger
}

// Run talks to systemd until ctx ends; without systemd it only waits.
func (n *Notifier) Run(ctx context.Context) error {
	if err := chans.Wait(ctx, n.Ready); err != nil {
		return err
	}
	if _, err := daemon.SdNotify(false, daemon.SdNotifyReady); err != nil {
		n.Logger.Warn("could not notify systemd that the node is ready", "error", err)
	}
	interval, err := daemon.SdWatchdogEnabled(false)
	if err != nil {
		return fmt.Errorf("systemd's watchdog: %w", err)
	}
	if interval > 0 {
		n.watchdog(ctx, interval/3)
	}
	<-ctx.Done()
	if n.Exiting() {
		_, _ = daemon.SdNotify(false, daemon.SdNotifyStopping)
	}
	return ctx.Err()
}

// SetStatus gives systemctl status a sentence to show.
func SetStatus(sentence string) {
	_, _ = daemon.SdNotify(false, "STATUS="+strings.ReplaceAll(sentence, "\n", " "))
}

// joinLimit bounds how long a node that joins another cluster counts as alive before it is open
// again.
const joinLimit = 3 * time.Minute

// WhileJoining reports life until it is stopped: there is no node that could be asked, and systemd
// has waited for signs since the first one was ready.
func WhileJoining(ctx context.Context) (stop func()) {
	interval, err := daemon.SdWatchdogEnabled(false)
	if err != nil || interval <= 0 {
		return func() {}
	}
	ctx, cancel := context.WithTimeout(ctx, joinLimit)
	var signs sync.WaitGroup
	signs.Go(func() {
		for ctx.Err() == nil {
			_, _ = daemon.SdNotify(false, daemon.SdNotifyWatchdog)
			_ = backoff.Sleep(ctx, interval/3)
		}
	})
	return func() { cancel(); signs.Wait() }
}

// watchdog reports life while the node is alive. When it is not, it stays silent and systemd starts
// the node anew; its jobs go on meanwhile.
func (n *Notifier) watchdog(ctx context.Context, every time.Duration) {
	for ctx.Err() == nil {
		check, cancel := context.WithTimeout(ctx, every)
		if err := n.Alive(check); err != nil && ctx.Err() == nil {
			n.Logger.Error("the node is unresponsive; skipping the systemd watchdog ping", "error", err)
		} else {
			_, _ = daemon.SdNotify(false, daemon.SdNotifyWatchdog)
		}
		cancel()
		_ = backoff.Sleep(ctx, every)
	}
}
