package fsm

import (
	"cmp"
	"slices"
	"strings"
	"unicode"
)

// Words in metric names that indicate whether lower or higher is better.
const (
	lowerIsBetter = " loss losses err error errors mse rmse mae mape nll ce bce ppl perplexity wer cer eer fid kid lpips epe rmsle regret " +
		"distance dist hd hd95 hausdorff ece fpr fpr95 mpjpe absrel bpd bpc cost "
	higherIsBetter = " acc accuracy top1 top5 map ap ap50 map50 mar iou miou dice dsc f1 fscore auc auroc auprc precision recall psnr ssim " +
		"bleu rouge cider meteor ndcg mrr r2 pq pck mota hota reward return score success kappa mcc "
	heldOut = " val valid validation eval dev "
)

// nameParts splits a metric name into lowercase words: "val/mAP_50" yields val, map and 50.
func nameParts(metric string) []string {
	return strings.FieldsFunc(strings.ToLower(metric), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
}

func hasAny(parts []string, list string) bool {
	return slices.ContainsFunc(parts, func(part string) bool {
		return strings.Contains(list, " "+part+" ") || strings.Contains(list, " "+strings.TrimRight(part, "0123456789")+" ")
	})
}

// GuessGoal infers from a metric's name whether lower or higher is better. It returns "" if the
// name does not indicate that, as with lr or epoch. apply must not use it, since the word lists may
// grow.
func GuessGoal(metric string) Goal {
	switch parts := nameParts(metric); {
	case hasAny(parts, " scale weight time lr "): // loss_scale, loss_weight
		return ""
	case hasAny(parts, lowerIsBetter): // checked first: dice_loss and top1_error are minimized
		return Min
	case hasAny(parts, higherIsBetter):
		return Max
	}
	return ""
}

// GuessMetric returns the metric by which users would most likely compare runs, or "" if no name
// indicates a goal. It prefers validation over test and training data, a score over a loss, and a
// short name over a long one, such as a per-class metric.
func GuessMetric(metrics []string) (string, Goal) {
	known := slices.DeleteFunc(slices.Clone(metrics), func(m string) bool { return GuessGoal(m) == "" })
	if len(known) == 0 {
		return "", ""
	}
	best := slices.MinFunc(known, func(a, b string) int {
		// "max" sorts before "min".
		return cmp.Or(cmp.Compare(splitRank(a, metrics), splitRank(b, metrics)), cmp.Compare(GuessGoal(a), GuessGoal(b)),
			cmp.Compare(len(nameParts(a)), len(nameParts(b))), cmp.Compare(a, b))
	})
	return best, GuessGoal(best)
}

// splitRank ranks a metric by the data split that it was measured on. A plain accuracy next to a
// train_accuracy counts as validation.
func splitRank(metric string, all []string) int {
	switch parts := nameParts(metric); {
	case hasAny(parts, " class "):
		return 4
	case hasAny(parts, heldOut), slices.Contains(all, "train_"+metric) && !slices.Contains(all, "val_"+metric):
		return 0
	case hasAny(parts, " test "):
		return 1
	case hasAny(parts, " train training "):
		return 3
	}
	return 2
}
