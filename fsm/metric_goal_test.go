package fsm_test

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

func TestGoalsAreGuessedFromNames(t *testing.T) {
	for names, want := range map[string]string{
		"train_loss val_loss val_acc train_acc lr":        "val_acc max",
		"train_acc val_loss":                              "val_loss min",
		"train_loss val_loss accuracy train_accuracy":     "accuracy max",
		"loss train_loss val_loss":                        "val_loss min",
		"loss epoch lr":                                   "loss min",
		"per_class/acc_bike test/acc":                     "test/acc max",
		"val/acc_top5 val/acc_top1":                       "val/acc_top1 max",
		"val/box_loss val/mAP50":                          "val/mAP50 max",
		"val/dice_loss":                                   "val/dice_loss min",
		"top1_error":                                      "top1_error min",
		"eval_loss eval_runtime eval_f1 grad_norm":        "eval_f1 max",
		"lr epoch loss_scale accumulated heatmap_size id": " ",
	} {
		if metric, goal := fsm.GuessMetric(strings.Fields(names)); metric+" "+string(goal) != want {
			t.Errorf("of %s: got %s %s, want %s", names, metric, goal, want)
		}
	}
}
