package metricname_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm/metricname"
)

func TestSplitsFollowFromNames(t *testing.T) {
	for _, run := range []string{
		"loss=train eval_loss=validation eval_wer=validation train_loss=train learning_rate= epoch=",
		"loss= train_loss=train train_runtime=train",
		"accuracy=validation train_accuracy=train val_loss=validation train_loss=train",
		"accuracy=train val_accuracy=validation loss=train val_loss=validation lr=",
		"acc=train test_acc=test",
		"acc=validation train_acc=train test_acc=test",
		"loss_step=train loss_epoch=train acc_epoch=train val_acc=validation",
		"metrics/mAP50(B)=validation train/box_loss=train val/box_loss=validation lr/pg0=",
		"train/metrics/accuracy_top1=validation train/val/loss=validation 1/train/loss=train",
		"train/metrics/accuracy=train valid/metrics/accuracy=validation",
		"Loss/train=train Loss/test=test valAcc=validation trainloss=train test/eval_acc=test eval_train_loss=train",
		"value= val/IoU.train=validation interval= contest_score= reward_std_dev= val2017/AP=validation",
	} {
		var names []string
		want := map[string]metricname.Split{}
		for field := range strings.FieldsSeq(run) {
			name, split, _ := strings.Cut(field, "=")
			names = append(names, name)
			want[name] = metricname.Split(split)
		}
		for i, split := range metricname.Splits(names) {
			if one := metricname.SplitOf(names[i], names); split != want[names[i]] || one != split {
				t.Errorf("%s among %v: got %q and %q, want %q", names[i], names, split, one, want[names[i]])
			}
		}
	}
}

func TestMetricNamesResolve(t *testing.T) {
	const (
		yolo    = "train/box_loss val/box_loss metrics/mAP50(B) metrics/mAP50-95(B) lr/pg0"
		oldYOLO = "1/train/box_loss results/train/box_loss train/val/box_loss train/metrics/mAP50-95(B) train/lr/pg0"
		trainer = "loss eval_loss eval_wer"
	)
	for _, c := range [][3]string{
		{"train/metrics/mAP50-95(B)", yolo, "metrics/mAP50-95(B)"},
		{"train/val/box_loss", yolo, "val/box_loss"},
		{"results/train/box_loss", yolo, "train/box_loss"},
		{"1/train/box_loss", yolo, "train/box_loss"},
		{"train/lr/pg0", yolo, "lr/pg0"},
		{"box_loss", yolo, "val/box_loss"},
		{"metrics/mAP50-95(B)", oldYOLO, "train/metrics/mAP50-95(B)"},
		{"val/box_loss", oldYOLO, "train/val/box_loss"},
		{"train/box_loss", oldYOLO, "1/train/box_loss"},
		{"trainer_state/eval_loss", trainer, "eval_loss"},
		{"trainer_state/loss", trainer, "loss"},
		{"eval/wer", trainer, "eval_wer"},
		{"train/loss", trainer, "loss"},
		{"loss", trainer, "loss"},
		{"eval/loss", "trainer_state/eval_loss trainer_state/loss", "trainer_state/eval_loss"},
		{"acc", "train/acc val/acc test/acc", "val/acc"},
		{"Acc", "train/acc test/acc", "test/acc"},
		{"val/acc", "acc loss", ""},
		{"val_acc", "train_acc test_acc", ""},
		{"train/acc", "val/acc", ""},
		{"train/seg/loss", "val/seg/loss", ""},
		{"ema/val_acc", "val_acc", ""},
		{"val_acc", "val_acc_top5", ""},
		{"eval/IoU", "eval/road_IoU train/mean_IoU eval/mean_IoU", "eval/mean_IoU"},
		{"PSNR", "loss Average_PSNR", "Average_PSNR"},
		{"test/IoU", "eval/mean_IoU", ""},
		{"", trainer, ""},
	} {
		available := strings.Fields(c[1])
		for range 2 {
			if got := metricname.Match(c[0], available); got != c[2] {
				t.Errorf("%q among %v: got %q, want %q", c[0], available, got, c[2])
			}
			slices.Reverse(available)
		}
	}
}
