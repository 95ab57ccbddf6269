package fsm

import (
	"cmp"
	"slices"
	"strings"
	"unicode"
)

// Words by which people name what is to go down, and what is to go up.
const (
	lowerIsBetter = " loss losses err error errors mse rmse mae mape nll ce bce ppl perplexity wer cer eer fid kid lpips epe rmsle regret " +
		"distance dist hd hd95 hausdorff ece fpr fpr95 mpjpe absrel bpd bpc cost "
	higherIsBetter = " acc accuracy top1 top5 map ap ap50 map50 mar iou miou dice dsc f1 fscore auc auroc auprc precision recall psnr ssim " +
		"bleu rouge cider meteor ndcg mrr r2 pq pck mota hota reward return score success kappa mcc "
	heldOut = " val valid validation eval dev "
)

// nameParts splits the name of a metric into lower-case words: "val/mAP_50" gives val, map and 50.
func nameParts(metric string) []string {
	return strings.FieldsFunc(strings.ToLower(metric), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
}

func hasAny(parts []string, list string) bool {
	return slices.ContainsFunc(parts, func(part string) bool {
		return strings.Contains(list, " "+part+" ") || strings.Contains(list, " "+strings.TrimRight(part, "0123456789")+" ")
	})
}

// GuessGoal says from its name whether less or more of a metric is better; "" when the name does not tell, as with lr or epoch.
// It must not be used by apply, since the lists of words may grow.
func GuessGoal(metric string) Goal {
	switch parts := nameParts(metric); {
	case hasAny(parts, " scale weight time lr "): // loss_scale, loss_weight
		return ""
	case hasAny(parts, lowerIsBetter): // first, because dice_loss and top1_error go down
		return Min
	case hasAny(parts, higherIsBetter):
		return Max
	}
	return ""
}

// GuessMetric picks the metric by which people would most likely compare runs; "" when no name tells a goal. Validation goes before
// test data and training, a score before a loss, and a short name before a long one such as that of a single class.
func GuessMetric(metrics []string) (string, Goal) {
	known := slices.DeleteFunc(slices.Clone(metrics), func(m string) bool { return GuessGoal(m) == "" })
	if len(known) == 0 {
		return "", ""
	}
	best := slices.MinFunc(known, func(a, b string) int {
		return cmp.Or(cmp.Compare(splitRank(a, metrics), splitRank(b, metrics)), cmp.Compare(GuessGoal(a), GuessGoal(b)), // "max" sorts before "min"
			cmp.Compare(len(nameParts(a)), len(nameParts(b))), cmp.Compare(a, b))
	})
	return best, GuessGoal(best)
}

// splitRank orders a metric by the data that it was measured on. A plain accuracy beside a train_accuracy is that of the validation.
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
