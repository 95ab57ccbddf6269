package doctor

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/gpu"
)

func TestGPUsAreJudged(t *testing.T) {
	card := func(s gpu.State) gpu.GPU { return gpu.GPU{Name: "RTX", State: s} }
	for _, c := range []struct {
		name  string
		r     gpu.Reading
		cards int
		ok    bool
		says  string
	}{
		{"none", gpu.Reading{}, 0, true, "CPU"},
		{"no driver", gpu.Reading{}, 2, false, "2 NVIDIA GPUs"},
		{"well", gpu.Reading{Source: "nvml", GPUs: []gpu.GPU{card(gpu.OK), card(gpu.OK)}}, 2, true, "2 × RTX"},
		{"a fault with a remedy", gpu.Reading{GPUs: []gpu.GPU{{Index: 2, State: gpu.Bad, Trouble: message.New("gpu.needs_restart", "gpu", 2)}}}, 1, false, "GPU 2 is out of service after a fault"},
		{"one fell off the bus", gpu.Reading{GPUs: []gpu.GPU{card(gpu.OK), card(gpu.Lost)}}, 1, false, "lost"},
	} {
		if f := judgeGPUs(c.r, c.cards, 0); f.OK != c.ok || !strings.Contains(f.Detail, c.says) || f.OK != (f.Fix == "") {
			t.Errorf("%s: %+v", c.name, f)
		}
	}
}

// Cards that are started for each program are found, and doctor says how to keep them on.
func TestSlowGPUsAreToBeKeptOn(t *testing.T) {
	r := gpu.Reading{Source: "nvidia-smi", GPUs: []gpu.GPU{{Name: "Tesla V100", State: gpu.OK}}}
	if f := judgeGPUs(r, 1, 3200*time.Millisecond); !f.OK || !strings.Contains(f.Fix, "nvidia-smi -pm 1") || !strings.Contains(f.Detail, "3.2 s") {
		t.Errorf("%+v", f)
	}
}

// An examination leaves nothing behind, also where there is no data directory yet.
func TestExamineLeavesNothing(t *testing.T) {
	dir := t.TempDir()
	if f := examineSync(filepath.Join(dir, "not", "yet")); f.Detail == "" {
		t.Errorf("%+v", f)
	}
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("left %v", left)
	}
}
