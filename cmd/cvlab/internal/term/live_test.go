package term

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestSplitKeys(t *testing.T) {
	got := splitKeys("j\x1b[A\x1bOB\x1b[6~ㅂ\x1b[1;5C\r\x1b")
	if want := []string{"j", KeyUp, KeyDown, KeyPageDown, "ㅂ", "\x1b[1;5C", KeyEnter, KeyEscape}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// fixedView shows one green line. Its refreshes return err.
type fixedView struct{ err error }

func (v fixedView) Refresh() Fetch {
	return func(context.Context) (func(), error) {
		if v.err != nil {
			return nil, v.err
		}
		return func() {}, nil
	}
}

func (fixedView) Draw(frame *Buffer, _ int) []string   { return []string{Paint(frame, Green, "96%")} }
func (fixedView) Key(context.Context, string) Reaction { return Redraw }

func TestLiveMarksOutdatedData(t *testing.T) {
	l := &live{view: fixedView{}, updated: time.Date(2026, 1, 2, 14, 2, 11, 0, time.UTC)}
	frame := &Buffer{Width: 80, Color: true}
	l.store(fetched{err: errors.New("connection refused\nStart a node")})
	want := []string{Red.apply("No update since 14:02:11: connection refused"), Faint.apply("96%"), ""}
	if got := l.rows(frame, 3); !slices.Equal(got, want) {
		t.Errorf("after a failure: got %q, want %q", got, want)
	}
	l.store(fetched{apply: func() {}})
	if got, want := l.rows(frame, 2), []string{Green.apply("96%"), ""}; !slices.Equal(got, want) {
		t.Errorf("after recovery: got %q, want %q", got, want)
	}
}

func TestLiveRestoresTheScreen(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	screen := &Buffer{Width: 80}
	ios := &IO{Stdout: screen}
	if err := ios.Live(ctx, fixedView{}); !errors.Is(err, context.Canceled) || !strings.HasSuffix(screen.String(), leaveScreen) {
		t.Errorf("Live returned %v after printing %q", err, screen)
	}
	screen.Reset()
	refused := errors.New("refused")
	if err := ios.Live(t.Context(), fixedView{refused}); !errors.Is(err, refused) || screen.Len() > 0 {
		t.Errorf("without data, Live returned %v after printing %q", err, screen)
	}
}

func TestLongHintKeepsItsCommandWhole(t *testing.T) {
	screen := &Buffer{Width: 24}
	(&IO{Stdout: screen}).Hint("Set the ranking metric: cvlab project set %s", "a\x1bb --metric acc")
	if got, want := screen.String(), "\nSet the ranking metric:\n  cvlab project set a\ufffdb --metric acc\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
