package queue

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
)

// watcher follows a list of experiments.
type watcher struct {
	list func(context.Context) (listing, error)
	// outdated reports whether the latest responses came from a node without a leader.
	outdated func() error
	current  listing
}

// run shows the list until it is interrupted.
func (w *watcher) run(ctx context.Context, ios *term.IO) error {
	if !ios.JSON && term.CanRedraw(ios.Stdout) {
		return ios.Live(ctx, w)
	}
	ticker := time.NewTicker(term.RefreshEvery)
	defer ticker.Stop()
	return w.log(ctx, ios, ticker.C)
}

// Refresh implements term.View.
func (w *watcher) Refresh() term.Fetch {
	return func(ctx context.Context) (func(), error) {
		x, err := w.list(ctx)
		if err != nil {
			return nil, err
		}
		return func() { w.current = x }, w.outdated()
	}
}

// Draw implements term.View.
func (w *watcher) Draw(frame *term.Buffer, height int) []string {
	_ = w.current.printRows(&term.IO{Stdout: frame}) // writing to a buffer cannot fail
	lines := frame.Lines()
	footer := "q quit"
	if room := max(height-1, 0); len(lines) > room {
		lines, footer = lines[:room], fmt.Sprintf("%s below · %s", term.Count(len(lines)-room, "more line"), footer)
	} else if len(lines) < room {
		lines = append(lines, "")
	}
	return append(lines, term.Paint(frame, term.Faint, footer))
}

// Key implements term.View.
func (w *watcher) Key(_ context.Context, key string) term.Reaction {
	if key == "q" || key == term.KeyEscape {
		return term.Quit
	}
	return term.Redraw
}

// log prints the list now, and again after each tick at which it has changed. It outlasts an
// unreachable server, but not a rejected request.
func (w *watcher) log(ctx context.Context, ios *term.IO, ticks <-chan time.Time) error {
	printed := ""
	warned := false
	for now := time.Now(); ; {
		request, cancel := context.WithTimeout(ctx, term.RefreshTimeout)
		apply, err := w.Refresh()(request)
		cancel()
		rejection, rejected := errors.AsType[*api.Error](err)
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case apply == nil && (printed == "" || (rejected && rejection.Status/100 == 4)):
			return err
		case err != nil && !warned:
			fmt.Fprintf(ios.Stderr, "warning: the list is not current: %s\n", term.PlainLines(err.Error()))
		}
		warned = err != nil
		if apply != nil {
			apply()
		}
		if state := w.current.state(); state != printed {
			if err := w.printAt(ios, now, printed == ""); err != nil {
				return err
			}
			printed = state
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case now = <-ticks:
		}
	}
}

func (w *watcher) printAt(ios *term.IO, now time.Time, first bool) error {
	if !ios.JSON {
		if !first {
			fmt.Fprintln(ios.Stdout)
		}
		fmt.Fprintln(ios.Stdout, now.Format(time.DateTime))
	}
	return w.current.print(ios)
}

// state summarizes what counts as a change of the list. Times, progress and reasons are left out,
// because they change constantly.
func (x listing) state() string {
	var b strings.Builder
	fmt.Fprintln(&b, x.page.Counts)
	for _, e := range x.page.Experiments {
		fmt.Fprintln(&b, e.ID, display.Condition(e), e.Priority, e.Attempt)
	}
	return b.String()
}
