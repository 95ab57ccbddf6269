package fsm

import (
	"cmp"
	"slices"
	"strings"
)

// GuessGoal infers from a metric's name whether lower or higher is better. It returns "" if the
// name does not indicate that, as with lr or epoch. apply must not use it, since the word lists may
// grow.
func GuessGoal(metric string) Goal { return goalOf(nameWords(metric)) }

func goalOf(words []string) Goal {
	var goal Goal
	for i, word := range words {
		switch kindOf(word) {
		case wordNeutral:
			if word != "norm" || i == 0 || words[i-1] != "acc" { // acc_norm is an accuracy
				return ""
			}
		case wordLoss, wordLower: // dice_loss and top1_error are minimized
			goal = Min
		case wordHigher:
			goal = cmp.Or(goal, Max)
		default:
		}
	}
	if goal == Min && slices.Contains(words, "neg") && !hasKind(words, wordLoss) { // scikit-learn's neg_mean_squared_error
		return Max
	}
	return goal
}

// GuessMetric returns the metric by which users would most likely compare runs, or "" if no name
// indicates a goal. It prefers validation over test and training data, a main metric over a variant
// such as a per-class one, and a score over an error over a loss.
func GuessMetric(metrics []string) (string, Goal) { return GuessMetricAmong(metrics, nil) }

// GuessMetricAmong is like GuessMetric, but considers only the metrics that eligible accepts, or all
// if it is nil. The others still help to recognize the splits.
func GuessMetricAmong(metrics []string, eligible func(name string) bool) (string, Goal) {
	var best string
	var bestRank []int
	for i, split := range Splits(metrics) {
		name := metrics[i]
		words := nameWords(name)
		if goalOf(words) == "" || eligible != nil && !eligible(name) {
			continue
		}
		if rank := guessRank(words, split); best == "" || cmp.Or(slices.Compare(rank, bestRank), cmp.Compare(name, best)) < 0 {
			best, bestRank = name, rank
		}
	}
	return best, GuessGoal(best)
}

// guessRank returns the key by which candidates for the goal are sorted, best first.
func guessRank(words []string, split Split) []int {
	has := func(list ...string) bool {
		return slices.ContainsFunc(words, func(word string) bool {
			return slices.Contains(list, word) || slices.Contains(list, strings.TrimRight(word, "0123456789"))
		})
	}
	const score, partialScore, errorRate, loss = 0, 1, 2, 3
	kind := score
	switch {
	case isLoss(words), has("ppl", "perplexity"):
		kind = loss
	case goalOf(words) == Min:
		kind = errorRate
	case has("precision", "recall", "sensitivity", "specificity", "mar", "aacc", "macc") && !has("average"):
		kind = partialScore // easy to maximize at the expense of its counterpart
	}
	// COCO's main metric averages over IoU thresholds: mAP50-95 or mAP, but not mAP50.
	length, averaged := len(words), has("map", "ap") && has("95")
	oneThreshold := has("map", "ap") && !averaged && has("50", "75", "5", "map50", "map75", "ap50", "ap75")
	if averaged {
		length = 0
	}
	// A task's own summary beats its parts: mIoU over IoU.road, WER over CER, loss over loss_bbox.
	summary := has("map", "miou", "mdice", "wer", "total")
	return []int{
		split.preference(), order(hasKind(words, wordDetail)), kind, order(oneThreshold), order(!summary),
		order(has("top5", "acc5", "5")), length,
	}
}

// order sorts false before true.
func order(later bool) int {
	if later {
		return 1
	}
	return 0
}
