package pick

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
)

// listingOf parses paths that are separated by spaces. NAME>TARGET is a link.
func listingOf(paths string) Listing {
	l := Listing{}
	for p := range strings.FieldsSeq(paths) {
		name, target, _ := strings.Cut(p, ">")
		l[name] = target
	}
	return l
}

func TestPatterns(t *testing.T) {
	files := listingOf(`code/model.pt code/old/model.pt code/out/09-15/epoch=1-best.ckpt code/out/09-15/last.ckpt code/out/09-15/a[1].npy
		code/out/09-15/a1.npy code/hf/checkpoint-20/config.json code/hf/checkpoint-20/model.bin w/3.pth w/latest.pth>w/3.pth`)
	for pattern, want := range map[string]string{
		"model.pt":             "code/model.pt",
		"old/model.pt":         "code/old/model.pt",
		"odel.pt":              "",
		"*best.ckpt":           "code/out/09-15/epoch=1-best.ckpt",
		"epoch=1-best.ckpt":    "code/out/09-15/epoch=1-best.ckpt",
		"out/*/last.ckpt":      "code/out/09-15/last.ckpt",
		"out/*.ckpt":           "",
		"code/**/last.ckpt":    "code/out/09-15/last.ckpt",
		"code/old/**/model.pt": "code/old/model.pt",
		"**/*.ckpt":            "code/out/09-15/epoch=1-best.ckpt code/out/09-15/last.ckpt",
		"a[1].npy":             "code/out/09-15/a[1].npy",
		"*[1].*":               "code/out/09-15/a[1].npy",
		"a?.npy":               "",
		"checkpoint-*":         "code/hf/checkpoint-20",
		"hf/**":                "code/hf/checkpoint-20",
		"*.pth":                "w/3.pth",
		"latest.*":             "w/latest.pth",
	} {
		if got := files.Match(pattern); !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("%s matches %q, want %q", pattern, got, want)
		}
	}
}

func TestBestCheckpoint(t *testing.T) {
	nan := math.NaN()
	epochs := func(first, best, last float64) *peak {
		return &peak{"m", 0.25, best, best, first, last, best == last, false, nil, nil, nil}
	}
	steps := func(step, epoch float64) *peak {
		return &peak{"m", 0.25, step, epoch, 0, 9, false, false, nil, nil, nil}
	}
	explicit := func(p *peak) *peak { p.explicit = true; return p }
	for _, c := range []struct {
		name, files string
		peak        *peak
		trainer     []string
		want        string
	}{
		{"named best, counted from 0", "o/epoch=1-best.ckpt o/log.txt", explicit(epochs(1, 2, 4)), nil, "o/epoch=1-best.ckpt"},
		{"Ultralytics", "w/best.pt w/last.pt", epochs(1, 7, 10), nil, "w/best.pt"},
		{"timm", "checkpoint-3.pth.tar checkpoint-4.pth.tar last.pth.tar model_best.pth.tar", epochs(0, 3, 4), nil, "model_best.pth.tar"},
		{"mmengine", "best_acc_epoch_3.pth epoch_9.pth", steps(300, 3), nil, "best_acc_epoch_3.pth"},
		{"best of two metrics", "best_acc_iter_300.pth best_loss_iter_500.pth iter_500.pth", steps(500, nan), nil, "best_loss_iter_500.pth"},
		{"no metrics", "best.pt last.pt", nil, nil, "best.pt"},
		{"best directory", "best_model/config.json best_model/model.safetensors last.pt", nil, nil, "best_model"},
		{"best only in a directory's name", "best_lr/last.pt", epochs(1, 2, 4), nil, ""},
		{"two folds", "a/best.pt b/best.pt", epochs(1, 2, 4), nil, ""},
		{"Trainer", "checkpoint-20/model.bin checkpoint-40/model.bin", steps(40, 2), []string{"checkpoint-20"}, "checkpoint-20"},
		{"Trainer and the user's goal", "checkpoint-20/model.bin checkpoint-40/model.bin", explicit(steps(40, 2)), []string{"checkpoint-20"}, "checkpoint-40"},
		{"Trainer deleted it", "checkpoint-40/model.bin model.bin", steps(20, 1), nil, ""},
		{"Lightning", "epoch=1-step=20.ckpt epoch=2-step=30.ckpt last.ckpt", steps(19, 1), nil, "epoch=1-step=20.ckpt"},
		{"Lightning within an epoch", "epoch=1-step=15.ckpt epoch=1-step=20.ckpt", steps(14, 1), nil, "epoch=1-step=15.ckpt"},
		{"Lightning kept the last", "epoch=9-step=100.ckpt", steps(19, 1), nil, ""},
		{"Lightning without steps", "epoch=3.ckpt epoch=4.ckpt", steps(39, 3), nil, "epoch=3.ckpt"},
		{"Lightning's progress bar", "epoch=3-step=40.ckpt", epochs(0, 3, 9), nil, "epoch=3-step=40.ckpt"},
		{"iterations", "model_0004999.pth model_0009999.pth model_final.pth", &peak{"m", 1, 4999, nan, nan, nan, false, false, nil, nil, nil}, nil, "model_0004999.pth"},
		{"same numbering", "epoch_1.pt epoch_2.pt epoch_3.pt", epochs(1, 2, 3), nil, "epoch_2.pt"},
		{"names from 0, logs from 1", "epoch_0.pt epoch_1.pt epoch_2.pt", epochs(1, 2, 3), nil, "epoch_1.pt"},
		{"names from 1, logs from 0", "ckpt_1.pt ckpt_2.pt ckpt_3.pt", epochs(0, 1, 2), nil, "ckpt_2.pt"},
		{"saved on improvement", "epoch_1.pt epoch_2.pt epoch_4.pt", epochs(1, 2, 9), nil, "epoch_2.pt"},
		{"may be the last, counted from 0", "epoch_3.pt", epochs(1, 3, 4), nil, ""},
		{"may be a neighbor", "epoch_6.pt epoch_7.pt epoch_8.pt", epochs(1, 7, 9), nil, ""},
		{"value in the name", "weights.03-0.25.h5 weights.02-0.31.h5", epochs(0, 2, 9), nil, "weights.03-0.25.h5"},
		{"the user's goal", "best.pt epoch_1.pt epoch_2.pt epoch_3.pt", explicit(epochs(1, 2, 3)), nil, "epoch_2.pt"},
		{"only the last", "last.pt", epochs(1, 2, 4), nil, ""},
		{"only the last, no metrics", "model.pt", nil, nil, ""},
		{"the last is best", "last.pt resnet50.pt", epochs(1, 4, 4), nil, "last.pt"},
		{"not a counter", "resnet18.pt", epochs(1, 18, 30), nil, ""},
		{"published", "saved/epoch2.state saved/epoch3.state", epochs(1, 2, 3), nil, "saved/epoch2.state"},
	} {
		names := newCheckpointNames()
		got, why := names.pick(names.checkpoints(listingOf(c.files), []string{"saved/epoch2.state", "saved/epoch3.state"}), c.trainer, c.peak)
		if got != c.want || why.text.IsZero() != (got == "") {
			t.Errorf("%s: chose %q (%s), want %q", c.name, got, why.text, c.want)
		}
	}
}

func TestPeakOfStepsThatAreEpochs(t *testing.T) {
	row := &curves.ResultRow{Metric: "val", Step: 2, Epoch: math.NaN()}
	p := peakOf(row, []api.MetricSeries{{Key: "val", Count: 5, LastStep: 4}, {Key: "loss", Count: 500, LastStep: 499}}, 1)
	if p.epoch != 2 || p.firstEpoch != 0 || p.lastEpoch != 4 || p.final {
		t.Errorf("got %+v", p)
	}
	if p := peakOf(row, []api.MetricSeries{{Key: "val", Count: 3, LastStep: 4}}, 1); !math.IsNaN(p.epoch) {
		t.Errorf("every second step counts as epoch %v", p.epoch)
	}
}

func TestMayKeepBest(t *testing.T) {
	for files, want := range map[string]bool{
		"model.pt": true, "out/resnet18.pth log.txt": true,
		"last.pt": false, "final_model.pt": false, "epoch_4.pt": false, "a.pt b.pt": false,
	} {
		if got := mayKeepBest(newCheckpointNames().checkpoints(listingOf(files), nil)); got != want {
			t.Errorf("%s: got %v, want %v", files, got, want)
		}
	}
}
