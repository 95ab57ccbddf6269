package metricname_test

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm/metricname"
)

func TestGoalsAreGuessedFromNames(t *testing.T) {
	for names, want := range map[string]string{
		"학습_정확도 검증정확도 테스트_정확도 검증_손실":               "검증정확도 max",
		"train_loss val_loss val_acc train_acc lr": "val_acc max",
		"train_acc val_loss":                                                  "val_loss min",
		"train_loss val_loss accuracy train_accuracy":                         "accuracy max",
		"loss train_loss val_loss":                                            "val_loss min",
		"loss epoch lr":                                                       "loss min",
		"per_class/acc_bike test/acc":                                         "test/acc max",
		"val/acc_top5 val/acc_top1":                                           "val/acc_top1 max",
		"val/box_loss val/mAP50":                                              "val/mAP50 max",
		"val/dice_loss":                                                       "val/dice_loss min",
		"top1_error":                                                          "top1_error min",
		"eval_loss eval_runtime eval_f1 grad_norm":                            "eval_f1 max",
		"lr epoch loss_scale accumulated heatmap_size id":                     " ",
		"loss eval_loss eval_wer eval_cer train_loss train_runtime":           "eval_wer min",
		"loss eval_loss train_loss eval_samples_per_second":                   "eval_loss min",
		"val/box_loss metrics/mAP50(B) metrics/mAP50-95(B) metrics/recall(B)": "metrics/mAP50-95(B) max",
		"val/obj_loss metrics/mAP_0.5 metrics/mAP_0.5:0.95":                   "metrics/mAP_0.5:0.95 max",
		"loss coco/bbox_mAP_50 coco/bbox_mAP coco/bbox_mAP_s":                 "coco/bbox_mAP max",
		"val/aAcc val/mAcc val/mIoU val/IoU.road":                             "val/mIoU max",
		"trainLoss valLoss valMeanIoU":                                        "valMeanIoU max",
		"valMSELoss trainMSELoss":                                             "valMSELoss min",
		"val/Acc@5 val/Acc@1":                                                 "val/Acc@1 max",
		"val_loss_step val_loss_epoch train_acc_step":                         "val_loss_epoch min",
		"test_acc val_loss":                                                   "val_loss min",
		"val_acc_class_0 val_f1_macro_avg best_val_acc":                       "val_f1_macro_avg max",
		"eval_precision eval_recall eval_f1":                                  "eval_f1 max",
		"eval_loss eval_exact_match":                                          "eval_exact_match max",
		"eval_top5 eval_top1 train_loss":                                      "eval_top1 max",
		"train/value_loss rollout/ep_rew_mean":                                "rollout/ep_rew_mean max",
		"val_neg_mean_squared_error":                                          "val_neg_mean_squared_error max",
		"d_loss fid50k_full is50k_mean pr50k3_precision":                      "fid50k_full min",
		"Inception_score FID_score":                                           "FID_score min",
		"Acc MeanIU Loss":                                                     "MeanIU max",
		"eval/IoU eval/MeanIoU":                                               "eval/MeanIoU max",
		"val_acc val_dice":                                                    "val_dice max",
		"test_avg_acc test_acc":                                               "test_acc max",
		"loss Rank-5 Rank-1":                                                  "Rank-1 max",
		"loss lfw/Accuracy-Flip":                                              "lfw/Accuracy-Flip max",
		"val/AP50 val/AP val/AP_large val/segm_AP":                            "val/AP max",
		"val_loss val_acc_class_0 val_acc_class_1":                            "val_loss min",
		"loss iou_a iou_b iou_c iou_d iou_e iou_f":                            "loss min",
		"loss val_score val/miou val/miou.1 val/miou.2":                       "loss min",
		"val/AP val/bbox_mAP":                                                 "val/bbox_mAP max",
		"val/top1 val/top1_avg":                                               "val/top1_avg max",
		"eval_accuracy eval_avg_class_IoU":                                    "eval_avg_class_IoU max",
		"accuracy training/accuracy validation/top1":                          "validation/top1 max",
		"mae r2":                 "mae min",
		"loss SCORE_THRESH_TEST": "loss min",
		"val_acc_std val_loss":   "val_loss min",
	} {
		if metric, goal := metricname.GuessMain(strings.Fields(names)); metric+" "+string(goal) != want {
			t.Errorf("of %s: got %s %s, want %s", names, metric, goal, want)
		}
	}
}
