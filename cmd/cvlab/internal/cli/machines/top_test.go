package machines

import (
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func running(ids ...uint64) (s snapshot) {
	for _, id := range ids {
		s.queue.Experiments = append(s.queue.Experiments, api.Experiment{ID: id, Name: "실험", User: "ana", Status: fsm.Running})
	}
	return s
}

func newBoard(s snapshot) *board {
	b := &board{unfolded: map[uint64]bool{}}
	b.update(s, detail{})
	return b
}

func (b *board) press(t *testing.T, keys ...string) {
	t.Helper()
	for _, key := range keys {
		if b.Key(t.Context(), key) == term.Quit {
			t.Fatalf("%q quit", key)
		}
	}
}

func TestBoardFitsTheTerminal(t *testing.T) {
	var s snapshot
	for i := range uint64(60) {
		s.queue.Experiments = append(s.queue.Experiments, running(i+1).queue.Experiments...)
		s.devices = append(s.devices, api.Device{Name: "m1", State: "active", GPUs: []api.GPU{{State: "busy", Holders: []api.Holder{{Experiment: i + 1, User: "ana"}}}}})
	}
	b := newBoard(s)
	b.selectRow(39)
	b.detail = detail{id: 40, log: "old\r\x1b[31mnew\x1b]0;x\x07\n" + strings.Repeat("한국어 ", 50)}
	for _, pane := range []pane{overviewPane, logPane, gpuPane} {
		b.pane = pane
		for _, size := range [][2]int{{80, 24}, {120, 60}, {40, 10}, {5, 3}, {1, 1}, {80, 0}} {
			lines := b.Draw(&term.Buffer{Width: size[0], Color: true}, size[1])
			screen := term.Unstyle(strings.Join(lines, "\n"))
			if len(lines) != size[1] || strings.ContainsAny(screen, "\x1b\x07\r") {
				t.Errorf("pane %d at %v: %d lines: %q", pane, size, len(lines), screen)
			}
			if size[0] < 80 || size[1] == 0 {
				continue
			}
			want := []string{overviewPane: "> 40", logPane: "\nnew", gpuPane: "ana   1 실험"}[pane]
			tooWide := slices.ContainsFunc(lines, func(line string) bool { return term.Columns(line) > size[0] })
			if tooWide || !strings.Contains(screen, want) || strings.Contains(screen, "\nold") {
				t.Errorf("pane %d at %v: want %q and no line that is too wide:\n%s", pane, size, want, screen)
			}
		}
	}
}

func TestSelectionSurvivesRefreshes(t *testing.T) {
	b := newBoard(running(7, 5, 9))
	b.press(t, "k", "j", term.KeyDown, "j", term.KeyUp)
	if b.update(running(3, 7, 5, 9), detail{}); b.selected != 5 {
		t.Errorf("selected %d after a run was added, want 5", b.selected)
	}
	if b.update(running(3, 7, 9), detail{}); b.selected != 9 {
		t.Errorf("selected %d after the selected run ended, want its successor", b.selected)
	}
	b.press(t, "l")
	b.update(running(3), detail{})
	if b.press(t, "c"); b.selected != 9 || b.confirming != nil {
		t.Errorf("the log of finished run 9 shows run %d, and c asks about %v", b.selected, b.confirming)
	}
}

func TestCancelAppliesToWhatWasConfirmed(t *testing.T) {
	s := running(3, 4, 9)
	s.queue.Experiments[0].Sweep, s.queue.Experiments[1].Sweep = new(uint64(3)), new(uint64(3))
	b := newBoard(s)
	b.press(t, "c")
	b.update(running(9), detail{})
	if got := b.confirming.IDs(); !slices.Equal(got, []uint64{3, 4}) {
		t.Errorf("asks about %v after the sweep has ended, want 3 and 4", got)
	}
	// The board has no client, so a request would panic.
	b.press(t, term.KeyEnter)
	b.update(s, detail{})
	b.press(t, "k", term.KeyRight, "j", "c")
	if got := b.confirming.IDs(); !slices.Equal(got, []uint64{4}) {
		t.Errorf("asks about %v in an unfolded sweep, want 4", got)
	}
}
