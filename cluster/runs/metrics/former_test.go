package metrics

import (
	"maps"
	"testing"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
)

func TestFormerNames(t *testing.T) {
	type names = map[string]string
	for text, want := range map[string]names{
		"Epoch 1 Avg. PSNR: 21.5 dB":      {"PSNR": "Avg_PSNR"},
		"Epoch 1 G loss: 0.5 D loss: 0.5": {"loss": "G_loss", "loss.1": "D_loss"},
		"Epoch 1\nValidation:\nmean IoU: 0.5, pixel acc: 0.75": {
			"validation/IoU": "validation/mean_IoU", "validation/acc": "validation/pixel_acc",
		},
		"Epoch 1 acc: 0.5\nmean acc: 0.25":                          {"summary/acc": "mean_acc"},
		"Epoch 1\nval loss 0.5\nmIoU 0.25":                          {"mIoU": "val/mIoU"},
		"Epoch 1\nEvaluation:\n[Set5] PSNR: 3.5 (Best: 4 @epoch 1)": {"PSNR": "eval/Set5/PSNR"},
		"[train] epoch 1 lr=0.5":                                    {"lr": "train/lr"},
		// These names could mean another curve.
		"Epoch 1 D loss: 0.5\nEpoch 1 G loss: 0.25": {},
		"Epoch 1 top acc: 0.5\nEpoch 2 acc: 0.25":   {},
		"epoch 1 train: acc=0.9 | val: acc=0.8":     {},
	} {
		r := printed.NewReader(printed.Options{})
		points := map[string]bool{}
		r.Feed([]byte(text+"\n"), func(key string, _ formats.Point) { points[key] = true })
		var series []Series
		for key := range points {
			series = append(series, Series{Key: key, File: outputFile})
		}
		addFormerNames(series, r.Told().Former)
		got := names{}
		for _, s := range series {
			for _, name := range s.Former {
				got[name] = s.Key
			}
		}
		if !maps.Equal(got, want) {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
	}
}
