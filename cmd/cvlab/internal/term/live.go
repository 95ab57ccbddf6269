package term

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"sync"
	"time"
)

// View is a full-screen view that Live runs. Its methods are called from one goroutine.
type View interface {
	// Refresh returns the request for the view's current data.
	Refresh() Fetch
	// Draw returns the lines of a screen with the width and colors of frame.
	Draw(frame *Buffer, height int) []string
	// Key handles a key press: a character or one of the Key constants.
	Key(ctx context.Context, key string) Reaction
}

// Fetch requests a view's data in the background, so it must not access the view. Live calls apply,
// unless it is nil, to store the data. An error means that the view is not current.
type Fetch func(ctx context.Context) (apply func(), err error)

// Reaction is what Live does after a key press.
type Reaction int

// The reactions.
const (
	Redraw Reaction = iota
	Refresh
	Quit
)

// Keys that are not characters.
const (
	KeyEnter    = "\r"
	KeyEscape   = "\x1b"
	KeyUp       = "\x1b[A"
	KeyDown     = "\x1b[B"
	KeyRight    = "\x1b[C"
	KeyLeft     = "\x1b[D"
	KeyPageUp   = "\x1b[5~"
	KeyPageDown = "\x1b[6~"
	keyCtrlC    = "\x03"
)

const (
	// RefreshEvery is the interval of a live view's requests. Health reports arrive as often.
	RefreshEvery = time.Second
	// RefreshTimeout limits one refresh. A node without a leader takes seconds for each request.
	RefreshTimeout = 30 * time.Second
	// currentFor is how long a view may wait for a refresh before it is marked as not current.
	currentFor = 5 * time.Second
	// pollEvery is how soon a view reacts to new data and to a resized window.
	pollEvery = 50 * time.Millisecond

	// The alternate screen is used without a cursor and without line wrapping.
	enterScreen = "\x1b[?1049h\x1b[?25l\x1b[?7l"
	leaveScreen = "\x1b[0m\x1b[?7h\x1b[?25h\x1b[?1049l"
)

// Live shows a view on the terminal until it quits, Ctrl-C is pressed or ctx is done, and then
// restores the terminal. It returns an error if the first refresh yields no data. Requests run in
// the background, so keys keep working while a server hangs.
func (ios *IO) Live(ctx context.Context, view View) error {
	l := &live{view: view, out: ios.Stdout}
	first := fetchOnce(ctx, view.Refresh())
	if first.apply == nil {
		return first.err
	}
	l.store(first)
	if in, ok := ios.Stdin.(*os.File); ok && IsTerminal(in) {
		restore, err := RawKeys(in)
		if err != nil {
			return fmt.Errorf("set up the terminal: %w", err)
		}
		defer restore()
		l.in = in
	}
	if _, err := io.WriteString(l.out, enterScreen); err != nil {
		return err
	}
	defer func() { _, _ = io.WriteString(l.out, leaveScreen) }() // fails only if the terminal is gone
	return l.run(ctx)
}

type live struct {
	view View
	in   *os.File // nil without a keyboard
	out  io.Writer

	updated       time.Time
	problem       string // why the view is not current
	width, height int
	dirty         bool
}

type fetched struct {
	apply func()
	err   error
}

func fetchOnce(ctx context.Context, fetch Fetch) fetched {
	ctx, cancel := context.WithTimeout(ctx, RefreshTimeout)
	defer cancel()
	apply, err := fetch(ctx)
	return fetched{apply, err}
}

func (l *live) store(f fetched) {
	l.dirty = true
	l.problem = ""
	if f.err != nil {
		l.problem, _, _ = strings.Cut(f.err.Error(), "\n")
	}
	if f.apply == nil {
		l.problem = "No update since " + l.updated.Format(time.TimeOnly) + ": " + l.problem
		return
	}
	f.apply()
	l.updated = time.Now()
}

func (l *live) run(ctx context.Context) error {
	var fetching sync.WaitGroup
	defer fetching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan fetched, 1)
	busy := false
	due := time.Now().Add(RefreshEvery)
	for {
		select {
		case f := <-results:
			l.store(f)
			busy = false
		default:
			if busy && l.problem == "" && time.Since(l.updated) > currentFor {
				l.store(fetched{err: errors.New("waiting for the server")})
			}
		}
		if !busy && !time.Now().Before(due) {
			fetch := l.view.Refresh()
			fetching.Go(func() { results <- fetchOnce(ctx, fetch) })
			busy = true
			due = time.Now().Add(RefreshEvery)
		}
		if err := l.draw(); err != nil {
			return err
		}
		keys, err := l.readKeys()
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil {
			return err
		}
		for _, key := range keys {
			if key == keyCtrlC {
				return nil
			}
			l.dirty = true
			switch l.view.Key(ctx, key) {
			case Quit:
				return nil
			case Refresh:
				due = time.Now()
			}
		}
	}
}

func (l *live) readKeys() ([]string, error) {
	if l.in == nil {
		time.Sleep(pollEvery)
		return nil, nil
	}
	typed, err := ReadKeys(l.in, pollEvery)
	return splitKeys(typed), err
}

var keyPattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?s)\x1b\[[0-?]*[@-~]|\x1bO[A-Z]|.`)
})

// splitKeys divides input into key presses. Arrow keys have a second encoding in a terminal's
// application mode, which it translates.
func splitKeys(typed string) []string {
	keys := keyPattern().FindAllString(typed, -1)
	for i, key := range keys {
		keys[i] = strings.Replace(key, "\x1bO", "\x1b[", 1)
	}
	return keys
}

// draw repaints the screen if its content or size has changed.
func (l *live) draw() error {
	width, height := dimensions(l.out)
	if width == 0 || height == 0 {
		width = 80
		height = 24 // a serial line reports no size
	}
	if !l.dirty && width == l.width && height == l.height {
		return nil
	}
	l.dirty = false
	l.width = width
	l.height = height
	rows := l.rows(&Buffer{Width: width, Color: HasColor(l.out)}, height)
	for i, row := range rows {
		if Columns(row) < width { // erasing after a full row would erase its last character
			rows[i] += "\x1b[K"
		}
	}
	_, err := io.WriteString(l.out, "\x1b[H"+strings.Join(rows, "\r\n"))
	return err
}

// rows returns exactly one screen. A view that is not current is dimmed below a warning.
func (l *live) rows(frame *Buffer, height int) []string {
	var lines []string
	if l.problem == "" {
		lines = l.view.Draw(frame, height)
	} else {
		lines = []string{Paint(frame, Red, Ellipsize(Plain(l.problem), frame.Width))}
		for _, line := range l.view.Draw(&Buffer{Width: frame.Width}, height-1) {
			lines = append(lines, Paint(frame, Faint, line))
		}
	}
	rows := make([]string, height)
	for i, line := range lines[:min(len(lines), height)] {
		rows[i] = Truncate(line, frame.Width)
	}
	return rows
}
