package metricname

import (
	"slices"
	"strings"
	"unicode"
)

// wordKind is what a word in a metric name says about the metric.
type wordKind uint8

const (
	wordOther wordKind = iota
	wordTrain
	wordValidation
	wordTest
	wordLoss
	wordLower   // lower is better
	wordHigher  // higher is better
	wordNeutral // a setting, cost or count, whatever else the name says: loss_scale, loss_weight
	wordDetail  // a variant of a main metric: best_acc, acc_class_3, loss_step
	wordMean    // over all classes or images
)

var vocabulary = func() map[string]wordKind {
	kinds := map[string]wordKind{}
	for kind, list := range [...]string{
		wordTrain:      "train training trn 학습 훈련",
		wordValidation: "val valid validation validate validating eval evaluation dev 검증 평가",
		wordTest:       "test testing 테스트",
		wordLoss:       "loss losses nll ce bce xent crossentropy logloss 손실",
		wordLower: "err error errors mse rmse mae mape smape msle nmse ppl perplexity wer cer ter eer fid fvd kid lpips niqe epe rmsle " +
			"regret distance dist hd hd95 assd hausdorff chamfer ece brier fpr fpr95 mpjpe nme ade fde absrel silog bpd bpb bpc cost sad 오차 오류율",
		wordHigher: "acc accuracy top1 top5 map ap ap50 map50 mar iou miou macc aacc mdice dice dsc jaccard f1 fscore fmeasure auc auroc " +
			"auprc aupr precision prec recall sensitivity specificity psnr ssim msssim bleu sacrebleu chrf rouge rougel rougelsum cider " +
			"meteor ndcg mrr hits r2 pq pck nds mota hota idf1 reward rewards rew return score success kappa mcc matthews pearson " +
			"pearsonr spearman spearmanr exactmatch fitness iu meaniu meaniou roc oa rank1 rank5 nmi plcc srcc srocc 정확도 정밀도 재현율 점수",
		wordNeutral: "scale scaler weight lr time runtime second seconds sec std stddev variance count num threshold thresh thr coef lambda norm 시간 가중치",
		wordDetail:  "class classes best highest max min step iter batch running small medium large aux",
		wordMean:    "mean avg average overall all total macro micro weighted",
	} {
		for word := range strings.FieldsSeq(list) {
			if _, known := kinds[word]; !known {
				kinds[word] = wordKind(kind)
			}
		}
	}
	return kinds
}()

// kindOf classifies a lowercase word. A trailing number is ignored, as in acc1, val2017 or fid50k.
func kindOf(word string) wordKind {
	if kind, known := vocabulary[word]; known {
		return kind
	}
	return vocabulary[withoutNumber(word)]
}

func withoutNumber(word string) string {
	if i := strings.IndexAny(word, "0123456789"); i >= 0 && strings.Trim(word[i:], "0123456789k") == "" {
		return word[:i]
	}
	return word
}

func (k wordKind) isSplit() bool { return k == wordTrain || k == wordValidation || k == wordTest }

// nameWords splits a metric name into lowercase words: "val/mAP_50" yields val, map and 50, and
// "valMeanIoU" yields val, mean and iou.
func nameWords(name string) []string {
	var words []string
	for field := range strings.FieldsFuncSeq(name, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }) {
		words = appendWords(words, field)
	}
	// Two words that are known only together: exact_match, cross_entropy, std_dev, Rank-1.
	for i := 0; i+1 < len(words); i++ {
		if slices.Contains([]string{"exact", "cross", "std", "rank", "top"}, words[i]) {
			if both := words[i] + words[i+1]; kindOf(both) != wordOther {
				words = slices.Replace(words, i, i+2, both)
			}
		}
	}
	return words
}

// appendWords appends the words of a run of letters and digits. It cuts camel case, but keeps
// known words such as mIoU whole.
func appendWords(words []string, field string) []string {
	lower := strings.ToLower(field)
	if kindOf(lower) != wordOther {
		return append(words, lower)
	}
	for _, split := range [...]string{"train", "valid", "val", "eval", "test", "학습", "훈련", "검증", "평가", "테스트"} {
		if rest, found := strings.CutPrefix(lower, split); found && kindOf(rest) != wordOther {
			return append(words, split, rest)
		}
	}
	const mostHumps = 4 // in a known word
	for pieces := splitCamelCase(field); len(pieces) > 0; {
		n := min(len(pieces), mostHumps)
		for n > 1 && kindOf(strings.Join(pieces[:n], "")) == wordOther {
			n--
		}
		words = append(words, strings.Join(pieces[:n], ""))
		pieces = pieces[n:]
	}
	return words
}

// splitCamelCase cuts "valMSELoss" into val, mse and loss.
func splitCamelCase(field string) []string {
	var pieces []string
	runes := []rune(field)
	start := 0
	for i := 1; i < len(runes); i++ {
		if unicode.IsUpper(runes[i]) && (!unicode.IsUpper(runes[i-1]) || (i+1 < len(runes) && unicode.IsLower(runes[i+1]))) {
			pieces = append(pieces, strings.ToLower(string(runes[start:i])))
			start = i
		}
	}
	return append(pieces, strings.ToLower(string(runes[start:])))
}

func hasKind(words []string, kind wordKind) bool {
	return slices.ContainsFunc(words, func(word string) bool { return kindOf(word) == kind })
}

// isLoss reports whether the words name a loss, as opposed to a setting such as loss_scale.
func isLoss(words []string) bool { return hasKind(words, wordLoss) && !hasKind(words, wordNeutral) }
