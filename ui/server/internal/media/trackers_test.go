package media

import (
	"strings"
	"testing"
	"time"
)

func TestTrackersNameTheirSteps(t *testing.T) {
	short := strings.NewReplacer(
		"W1", "wandb/offline-run-20260101_101010-ab12cd34/files/media", "W2", "wandb/offline-run-20260101_121212-e9x8y7z6/files/media",
		"M1", "mlruns/0/e12f0000000000000000000000000001/artifacts", "M2", "mlruns/0/4e7a0000000000000000000000000002/artifacts",
		"H1", "3fa9c0d1e2f3a4b5c6d7", "H2", "01234567890123456789", "H3", "0b1c0d1e2f3a4b5c6d7e",
		"UUID", "g657ee45-18b9-4018-8b5a-bf481adfc771",
	)
	for _, c := range []struct{ name, paths, want string }{
		{"uneven steps", "W1/images/pred_1_H1.png W1/images/pred_16_H2.png W1/images/pred_107_H3.png", "W1/images step: 1=pred 16=pred 107=pred"},
		{"one step", "W1/videos/top_5_clip_0_H1.mp4", "W1/videos step: 0=top_5_clip"},
		{"list under a key with a slash", "W1/images/val/pred_0_H1.png W1/images/val/pred_0_H2.png W1/images/val/pred_3_H3.png", "W1/images/val step: 0=pred 0=pred (2) 3=pred"},
		{"numbered list", "W1/images/pred_4_1.png W1/images/pred_4_0.png", "W1/images step: 4=pred 4=pred (2)"},
		{"resumed", "W1/images/a_1_H1.png W1/images/a_2_H2.png W1/images/b_3_H2.png W2/images/a_2_H3.png W2/images/a_3_H1.png", "W2/images step: 1=a 2=a 3=a 3=b"},
		{"started over", "W1/images/a_0_H1.png W1/images/a_1_H2.png W2/images/a_0_H3.png", "W2/images step: 0=a 0=a (2) 1=a"},
		{"MLflow key", "M1/images/val#pred%step%0%timestamp%17%UUID.png M1/images/val#pred%step%0%timestamp%17%UUID%compressed.webp M1/images/val#pred%step%7%timestamp%18%UUID.png", "M1/images step: 0=val/pred 7=val/pred"},
		{"MLflow key with plus", "M1/images/x+step+2+timestamp+17+UUID.png M1/images/x+step+2+timestamp+17+UUID+compressed.webp", "M1/images step: 2=x"},
		{"MLflow files", "M1/samples/epoch_0.png M1/samples/epoch_1.png M2/samples/epoch_1.png M2/samples/epoch_2.png M1/roc.png", "M2/samples epoch: 0= 1= 2= | M1: roc"},
		{"counter", "out/0001_prediction.png out/0002_prediction.png out/0005_prediction.png out/0011_prediction.png", "out number: 1=prediction 2=prediction 5=prediction 11=prediction"},
		{"consecutive samples", "out/0801_sr.png out/0802_sr.png out/0803_sr.png", "out: 0801_sr 0802_sr 0803_sr"},
		{"image IDs", "out/000139_pred.jpg out/000285_pred.jpg out/3096_gt.jpg out/8023_gt.jpg", "out: 000139_pred 000285_pred 3096_gt 8023_gt"},
	} {
		files := written(strings.Fields(short.Replace(c.paths)), time.Millisecond)
		n := 0
		for _, f := range files {
			if IsResult(f) {
				files[n] = f
				n++
			}
		}
		if got, want := told(Group(files[:n], 1)), short.Replace(c.want); got != want {
			t.Errorf("%s\n got %s\nwant %s", c.name, got, want)
		}
	}
}

func TestAttemptsWithTheirOwnTrackerDirectoriesAreJoined(t *testing.T) {
	first := Group(written([]string{"wandb/offline-run-20260101_101010-a/files/media/images/x_1_3fa9c0d1e2f3a4b5c6d7.png"}, 0), 1)
	second := Group(written([]string{"wandb/run-20260102_101010-b/files/media/images/x_2_3fa9c0d1e2f3a4b5c6d7.png"}, 0), 2)
	if got := told(Join(second, first)); got != "wandb/run-20260102_101010-b/files/media/images step: 1=x 2=x" {
		t.Errorf("joined: %s", got)
	}
}
