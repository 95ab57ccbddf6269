package metricname

import (
	"cmp"
	"slices"
	"strings"
)

// Goal says which values of a metric are better.
type Goal string

// Values of Goal.
const (
	Min Goal = "min"
	Max Goal = "max"
)

// GuessGoal infers from a metric's name whether lower or higher is better. It returns "" if the
// name does not indicate that, as with lr or epoch.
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

// GuessMain returns the metric by which users would most likely compare runs, or "" if no name
// indicates a goal. It prefers validation over test and training data, a main metric over a variant
// such as a per-class one, and a score over an error over a loss.
func GuessMain(metrics []string) (string, Goal) { return GuessMainAmong(metrics, nil) }

// GuessMainAmong is like GuessMain, but considers only the metrics that eligible accepts, or all
// if it is nil. The others still help to recognize the splits.
func GuessMainAmong(metrics []string, eligible func(name string) bool) (string, Goal) {
	type candidate struct {
		name  string
		words []string
		rank  []int
	}
	var all []candidate
	families := map[string]int{}
	for i, split := range Splits(metrics) {
		name := metrics[i]
		if words := nameWords(name); goalOf(words) != "" {
			all = append(all, candidate{name, words, guessRank(words, split)})
			families[familyOf(words)]++
		}
	}
	slices.SortFunc(all, func(a, b candidate) int { return cmp.Or(slices.Compare(a.rank, b.rank), cmp.Compare(a.name, b.name)) })
	unclear := false // the main metric has no single series, and a minor score must not pass for it
	for _, c := range all {
		switch kind := kindOfMetric(c.words); {
		case eligible != nil && !eligible(c.name):
		case kind != metricLoss && (repeated(c.name, metrics) || ofOneClass(c.name, c.words, families)):
			unclear = true
		case !unclear || (kind != metricPartial && kind != metricVague):
			return c.name, goalOf(c.words)
		}
	}
	return "", ""
}

// IsFallback reports whether a guessed goal measures the training instead of evaluating the model,
// given the names of the other metrics. A loss or perplexity does unless its split says otherwise.
func IsFallback(metric string, all []string) bool {
	if split := SplitOf(metric, all); split != SplitUnknown {
		return split == SplitTrain
	}
	return kindOfMetric(nameWords(metric)) == metricLoss
}

// repeated reports whether a metric is one of three or more that the program gave the same name.
// The readers number them: miou, miou.1, miou.2.
func repeated(name string, metrics []string) bool {
	return slices.Contains(metrics, strings.TrimSuffix(strings.TrimSuffix(name, ".1"), ".2")+".2")
}

// familyOf returns what the metrics of several classes have in common: "val/IoU.road" and
// "val/IoU.sky" both yield "val iou ?".
func familyOf(words []string) string {
	words = slices.Clone(words)
	for i, word := range words {
		if kindOf(word) == wordOther {
			words[i] = "?"
		}
	}
	return strings.Join(words, " ")
}

// ofOneClass reports whether a metric measures one class of many.
func ofOneClass(name string, words []string, families map[string]int) bool {
	const many = 6 // there may be five test sets, but hardly more
	family := familyOf(words)
	if hasKind(words, wordMean) || strings.Contains(name, "@") {
		return false
	}
	return strings.Contains(family, "class ?") || (strings.Contains(family, "?") && families[family] >= many)
}

// Kinds of metrics, in the order in which they suit a goal.
const (
	metricScore   = iota
	metricPartial // easy to maximize at the expense of its counterpart
	metricError
	metricVague // only called a score, or R²
	metricLoss
)

func kindOfMetric(words []string) int {
	switch {
	case isLoss(words), hasWord(words, "ppl", "perplexity", "cost"):
		return metricLoss
	case hasWord(words, "fid"): // the main metric of generative models
		return metricScore
	case goalOf(words) == Min:
		return metricError
	case hasWord(words, "precision", "recall", "sensitivity", "specificity", "mar", "aacc", "macc") && !hasWord(words, "average"):
		return metricPartial
	case !slices.ContainsFunc(words, func(word string) bool { return kindOf(word) == wordHigher && word != "score" && word != "r2" }):
		return metricVague
	}
	return metricScore
}

func hasWord(words []string, list ...string) bool {
	return slices.ContainsFunc(words, func(word string) bool {
		return slices.Contains(list, word) || slices.Contains(list, withoutNumber(word))
	})
}

// guessRank returns the key by which candidates for the goal are sorted, best first.
func guessRank(words []string, split Split) []int {
	has := func(list ...string) bool { return hasWord(words, list...) }
	// COCO's main metric averages over IoU thresholds: mAP50-95 or mAP, but not mAP50.
	length := len(words)
	averaged := has("map", "ap") && has("95")
	oneThreshold := has("map", "ap") && !averaged && has("50", "75", "5", "map50", "map75", "ap50", "ap75")
	if averaged || words[len(words)-1] == "avg" { // acc_avg is over an epoch, and acc may be a batch's
		length -= 2
	}
	// A task's own summary beats its parts: mIoU over IoU.road, WER over CER, loss over loss_bbox.
	overlap := has("iou", "iu", "dice", "dsc") && !isLoss(words)
	summary := has("map", "ap", "miou", "meaniou", "meaniu", "mdice", "wer", "total", "tot", "fid") || (hasKind(words, wordMean) && (overlap || has("psnr")))
	detail := hasKind(words, wordDetail) && (!summary || !has("class"))
	return []int{
		split.preference(), order(detail), kindOfMetric(words), order(oneThreshold), order(!summary), order(has("ap")),
		order(has("top5", "acc5", "rank5", "5")), order(!overlap || hasKind(words, wordOther)), length, order(hasKind(words, wordMean)),
	}
}

// order sorts false before true.
func order(later bool) int {
	if later {
		return 1
	}
	return 0
}
