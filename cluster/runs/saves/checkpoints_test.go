package saves

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
)

func TestMayResume(t *testing.T) {
	for _, name := range []string{
		"last.pt", "out/checkpoint.pth", "out/last.pth.tar", "checkpoint-500/model.safetensors", "logs/version_0/checkpoints/epoch=3-step=40.ckpt",
		"model_12.pt", "runs/final_try/latest.pkl", "checkpoints/500/d/0a1b", "checkpoints/e3.json", "state.json", "data/ckpt.pt", "model.h5",
		"epoch=3-val_metric=0.4.ckpt",
	} {
		if !MayResume(name) {
			t.Errorf("%s is not taken for a checkpoint", name)
		}
	}
	for _, name := range []string{
		"best.pt", "model_best.pth.tar", "best/model.safetensors", "model_final.pth", "predictions.pt", "features.npz", "train.bin", "last.png",
		"data/MNIST/training.pt", ".cache/hub/checkpoints/resnet50.pth", "model_config.json", "last.pt.tmp", ".last.pt.part", "checkpoint.log",
	} {
		if MayResume(name) {
			t.Errorf("%s is taken for a checkpoint", name)
		}
	}
}

func TestGrades(t *testing.T) {
	for want, names := range map[grade]string{
		unrelated: "model.py __pycache__/model.cpython-312.pyc model.yaml train.log epoch_1.png config.json out/a",
		doubtful:  "features.npz train.bin epoch_1/training_args.bin out/epoch",
		export:    "best.pt best.pkl model_best.pth.tar best/pytorch_model.bin last.pt.tmp",
		weights:   "pytorch_model.bin net.pth.tar net.weights.h5",
		fullState: "checkpoint.pth.tar step_1/__0_0.distcp",
	} {
		for name := range strings.FieldsSeq(names) {
			if got := gradeOf(name); got != want || IsCheckpoint(name) != (want >= export) {
				t.Errorf("%s has grade %d, want %d", name, got, want)
			}
		}
	}
}

func TestCheckpoints(t *testing.T) {
	for name, c := range map[string]struct {
		writes map[int]string // by second
		want   string
	}{
		"the first save may get more files": {
			map[int]string{1: "last.pt", 20: "last.pt"}, "last.pt@6 last.pt@21",
		},
		"a second save ends that wait": {
			map[int]string{1: "last.pt", 3: "last.pt"}, "last.pt@4",
		},
		"the best weights are no checkpoint": {
			map[int]string{1: "last.pt", 10: "best.pt", 20: "last.pt best.pt"}, "last.pt@6 last.pt@21",
		},
		"weights do not count beside a full state": {
			map[int]string{1: "last.pt", 15: "model_1.pt", 30: "model_2.pt", 45: "last.pt"}, "last.pt@6 last.pt@46",
		},
		"a status file does not count beside weights": {
			map[int]string{1: "model.pt", 15: "state.json", 30: "state.json"}, "model.pt@6",
		},
		"numbered files that belong together": {
			map[int]string{1: "ckpt_1.pt", 4: "optim_1.pt", 30: "ckpt_2.pt", 33: "optim_2.pt"}, "optim_1.pt@9 optim_2.pt@34",
		},
		"a pair that is saved every few seconds": {
			map[int]string{1: "ckpt.pt", 4: "optim.pt", 10: "ckpt.pt", 13: "optim.pt", 19: "ckpt.pt", 22: "optim.pt"}, "optim.pt@9 optim.pt@14 optim.pt@23",
		},
		"a file that does not follow every time": {
			map[int]string{1: "last.pt", 2: "ckpt_10.pt", 30: "last.pt"}, "ckpt_10.pt@7 last.pt@34",
		},
	} {
		t.Run(name, func(t *testing.T) {
			var watch Checkpoints
			var got []string
			files := map[string]runs.File{}
			start := time.Unix(1e9, 0)
			for second := range 60 {
				now := start.Add(time.Duration(second) * time.Second)
				if f, ok := watch.Observe(slices.Collect(maps.Values(files)), now); ok {
					got = append(got, fmt.Sprintf("%s@%d", f.Path, second))
				}
				for name := range strings.FieldsSeq(c.writes[second]) {
					files[name] = runs.File{Path: name, Size: 100, Modified: now}
				}
			}
			if got := strings.Join(got, " "); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}
