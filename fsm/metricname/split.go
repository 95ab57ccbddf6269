package metricname

import (
	"slices"
	"strings"
)

// Split is the part of the data on which a metric was measured.
type Split string

// Values of Split.
const (
	SplitUnknown    Split = ""
	SplitTrain      Split = "train"
	SplitValidation Split = "validation"
	SplitTest       Split = "test"
)

// HeldOut reports whether a split is data that the model was not trained on.
func (s Split) HeldOut() bool { return s == SplitValidation || s == SplitTest }

// IsLoss reports whether a metric is a loss, judging by its name.
func IsLoss(name string) bool { return isLoss(nameWords(name)) }

// SplitOf returns the split of a metric, given the names of all metrics of its run. It takes time
// proportional to len(all), so use Splits for a whole list.
func SplitOf(name string, all []string) Split {
	return Splits(append([]string{name}, all...))[0]
}

// Splits returns the split of each of a run's metrics. A name that states no split gets it from
// the others: loss next to val_loss is training, and accuracy next to train_accuracy is validation.
func Splits(names []string) []Split {
	type measured struct {
		stem  string
		split Split
	}
	splits, words := make([]Split, len(names)), make([][]string, len(names))
	stated := map[measured]bool{}
	heldOut := false
	scored := false
	// Release e41a3922 prefixed all of Ultralytics' names with its output directory, "train".
	prefixed := slices.ContainsFunc(names, func(name string) bool {
		return strings.HasPrefix(name, "train/val/") || strings.HasPrefix(name, "train/train/")
	})
	for i, name := range names {
		if prefixed {
			name = strings.TrimPrefix(name, "train/metrics/")
			if name != names[i] {
				name = "metrics/" + name
			}
		}
		words[i] = nameWords(name)
		splits[i] = statedSplit(name, words[i])
		stated[measured{stemOf(words[i]), splits[i]}] = true
		heldOut = heldOut || splits[i].HeldOut()
		scored = scored || (splits[i] == SplitValidation && goalOf(words[i]) != "" && !isLoss(words[i]))
	}
	for i := range names {
		if splits[i] != SplitUnknown {
			continue
		}
		switch stem := stemOf(words[i]); {
		case stated[measured{stem, SplitValidation}], stated[measured{"summary " + stem, SplitUnknown}]:
			splits[i] = SplitTrain
		case isLoss(words[i]):
			// A train_loss proves nothing: Hugging Face's is the mean of its plain loss.
			if heldOut {
				splits[i] = SplitTrain
			}
		case stated[measured{stem, SplitTrain}] && goalOf(words[i]) != "" && !scored:
			splits[i] = SplitValidation
		case stated[measured{stem, SplitTest}]:
			splits[i] = SplitTrain
		}
	}
	return splits
}

// statedSplit returns the split that a name states by itself. The last word for a split wins, since
// earlier ones are often directories, as in train/val/box_loss.
func statedSplit(name string, words []string) Split {
	split := SplitUnknown
	for _, word := range words {
		switch kindOf(word) {
		case wordTrain:
			if split == SplitUnknown || !strings.HasSuffix(name, ".train") { // a class in Cityscapes
				split = SplitTrain
			}
		case wordTest:
			split = SplitTest
		case wordValidation:
			if split != SplitTest || !strings.HasPrefix(word, "eval") { // test/eval_acc
				split = SplitValidation
			}
		default:
		}
	}
	// Ultralytics and YOLOv5 write their validation scores under metrics/.
	plain := split == SplitUnknown && (strings.HasPrefix(name, "metrics/") || strings.Contains(name, "/metrics/"))
	if (plain || (strings.HasPrefix(name, "train/metrics/") && strings.HasSuffix(name, ")"))) && goalOf(words) == Max {
		return SplitValidation
	}
	return split
}

// stemOf returns what a name measures, without its split and without Lightning's _step and _epoch.
func stemOf(words []string) string {
	if n := len(words); n > 1 && (words[n-1] == "step" || words[n-1] == "epoch") {
		words = words[:n-1]
	}
	return withoutSplit(words)
}

func withoutSplit(words []string) string {
	return strings.Join(slices.DeleteFunc(slices.Clone(words), func(word string) bool { return kindOf(word).isSplit() }), " ")
}

// preference orders the splits by how well they suit a goal, best first.
func (s Split) preference() int {
	return slices.Index([]Split{SplitValidation, SplitTest, SplitUnknown, SplitTrain}, s)
}
