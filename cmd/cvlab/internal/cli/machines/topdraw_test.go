package machines

import (
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// On every size of terminal the screen is filled exactly, the chosen experiment is on it, and nobody's text acts on it.
func TestBoardFitsTheTerminal(t *testing.T) {
	b := &board{status: api.ClusterStatus{Name: "lab", Leader: &api.NodeRef{Name: "m1"}}, output: []byte("old\rnew\x1b]0;x\x07\n한국어 출력\n")}
	seventeen := uint64(17)
	for range 12 {
		b.devices = append(b.devices, api.Device{Name: "m1", State: "active", GPUs: []api.GPU{{Name: "Card", Utilization: 100, Experiment: &seventeen}}})
	}
	for i := range uint64(60) {
		b.queue.Experiments = append(b.queue.Experiments, api.Experiment{ID: i + 1, Name: "실험", Status: fsm.Pending, CreatedAt: time.Now()})
	}
	b.choose(0)
	b.choose(39)
	for _, size := range [][2]int{{80, 24}, {200, 60}, {20, 10}, {5, 3}, {1, 1}} {
		screen := b.draw(size[0], size[1])
		lines := strings.Split(screen, "\r\n")
		if len(lines) != size[1] {
			t.Errorf("%v: %d lines", size, len(lines))
		}
		for _, l := range lines {
			width := 0
			for _, r := range strings.NewReplacer("\x1b[7m", "", "\x1b[0m", "", "\x1b[K", "").Replace(l) {
				if r < ' ' {
					t.Errorf("%v: control character in %q", size, l)
				}
				width += term.Columns(string(r))
			}
			if width > size[0] {
				t.Errorf("%v: %d columns: %q", size, width, l)
			}
		}
		if size[1] >= 10 && !strings.Contains(screen, "> 40") {
			t.Errorf("%v: the chosen one is not there:\n%s", size, screen)
		}
	}
	if screen := b.draw(80, 24); !strings.Contains(screen, "한국어") || !strings.Contains(screen, "  new") || strings.Contains(screen, "old") {
		t.Errorf("the output is not as a terminal would show it:\n%s", screen)
	}
}

func TestChoose(t *testing.T) {
	b := &board{}
	b.choose(1)
	if b.chosen != 0 {
		t.Errorf("chose %d of nothing", b.chosen)
	}
	b.queue.Experiments = []api.Experiment{{ID: 7}, {ID: 5}, {ID: 9}}
	for _, c := range []struct {
		by   int
		want uint64
	}{{0, 7}, {-1, 7}, {1, 5}, {1, 9}, {1, 9}, {-1, 5}, {-9, 7}} {
		if b.choose(c.by); b.chosen != c.want {
			t.Errorf("by %d: chose %d, want %d", c.by, b.chosen, c.want)
		}
	}
	b.queue.Experiments = b.queue.Experiments[1:]
	if b.choose(0); b.chosen != 5 {
		t.Errorf("when the chosen one has ended: %d, want the first", b.chosen)
	}
}
