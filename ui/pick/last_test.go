package pick

import (
	"strings"
	"testing"
)

func TestLastCheckpoint(t *testing.T) {
	for files, want := range map[string]string{
		"best.pt":                             "best.pt",
		"best.pt epoch_9.pt last.pt":          "last.pt",
		"epoch_9.pt epoch_10.pt best_ep11.pt": "epoch_10.pt",
		"checkpoint-90/model.safetensors checkpoint-100/model.safetensors":    "checkpoint-100",
		"checkpoint.pth.tar model_best.pth.tar":                               "checkpoint.pth.tar",
		"a/epoch_2.pt b/epoch_2.pt":                                           "",
		"dataset-writes-1/data/models/best.pt dataset-writes-1/data/train.pt": "dataset-writes-1/data/models/best.pt",
		"dataset-writes-1/data/net.pt dataset-writes-1/data/features.pt":      "dataset-writes-1/data/net.pt",
		"dataset-writes-1/data/Cora/processed/pre_filter.pt":                  "", // PyTorch Geometric
		"generator.pt discriminator.pt":                                       "",
	} {
		l := Listing{}
		names := newCheckpointNames()
		for name := range strings.FieldsSeq(files) {
			l[name] = ""
		}
		if got, _ := names.last(names.checkpoints(l, nil)); got != want {
			t.Errorf("the last of %s is %q, want %q", files, got, want)
		}
	}
}
