package metricname

import (
	"cmp"
	"slices"
	"strings"
)

// Match returns the name in available that name refers to, or "" if there is none. It lets goals,
// views and reports outlive a change in how a metric is named.
// The first rule that applies decides:
//
//  1. The same name, preferably in the same case.
//  2. A name that ends in it: acc finds val/acc. Validation is preferred, and training comes last.
//  3. The same, after dropping a prefix that only named a log file or its directory:
//     trainer_state/eval_loss finds eval_loss, and train/metrics/mAP50(B) finds metrics/mAP50(B).
//  4. The same words on the same split: eval/loss finds eval_loss.
//  5. The same with a word such as "mean": eval/IoU finds eval/mean_IoU.
//
// The result depends on the names alone, not on their order or values. A name that states a split
// never finds a metric of another one.
func Match(name string, available []string) string {
	if name == "" || len(available) == 0 {
		return ""
	}
	for rest := name; ; {
		if found := matchEnding(rest, available); found != "" {
			return found
		}
		prefix, after, _ := strings.Cut(rest, "/")
		if prefix == "train" && strings.Contains(after, "/") && slices.Contains(available, after) {
			return after
		}
		if after == "" || !isLogName(prefix) {
			return cmp.Or(matchWords(rest, available), matchMean(rest, available))
		}
		rest = after
	}
}

func matchEnding(name string, available []string) string {
	if slices.Contains(available, name) {
		return name
	}
	var same, ending []int
	for i, other := range available {
		switch before := len(other) - len(name) - 1; {
		case strings.EqualFold(other, name):
			same = append(same, i)
		case before > 0 && (other[before] == '/' || other[before] == ':') && strings.EqualFold(other[before+1:], name):
			ending = append(ending, i)
		}
	}
	if len(same) > 0 {
		return preferred(available, same)
	}
	return preferred(available, ending)
}

func matchWords(name string, available []string) string {
	words := nameWords(name)
	split := statedSplit(name, words)
	stem := withoutSplit(words)
	if split == SplitUnknown || stem == "" {
		return ""
	}
	last := stem[strings.LastIndexByte(stem, ' ')+1:]
	var found []int
	for i, other := range available {
		// Most lookups that get here fail, so avoid parsing every name.
		if !strings.Contains(strings.ToLower(other), last) {
			continue
		}
		if prefix, after, cut := strings.Cut(other, "/"); cut && isLogName(prefix) {
			other = after
		}
		if withoutSplit(nameWords(other)) == stem {
			found = append(found, i)
		}
	}
	if len(found) == 0 {
		return ""
	}
	splits := Splits(available)
	return preferred(available, slices.DeleteFunc(found, func(i int) bool { return splits[i] != split }))
}

func matchMean(name string, available []string) string {
	words := nameWords(name)
	split := statedSplit(name, words)
	stem := withoutSplit(words)
	last := stem[strings.LastIndexByte(stem, ' ')+1:]
	var found []int
	for i, other := range available {
		if stem == "" || !strings.HasSuffix(strings.ToLower(other), last) {
			continue
		}
		own := nameWords(other)
		plain := slices.DeleteFunc(slices.Clone(own), func(word string) bool { return kindOf(word) == wordMean })
		if len(plain) < len(own) && withoutSplit(plain) == stem && (split == SplitUnknown || statedSplit(other, own) == split) {
			found = append(found, i)
		}
	}
	return preferred(available, found)
}

// preferred returns the best of the names with the given indexes, or "" if there are none.
func preferred(names []string, indexes []int) string {
	switch len(indexes) {
	case 0:
		return ""
	case 1:
		return names[indexes[0]]
	}
	splits := Splits(names)
	return names[slices.MinFunc(indexes, func(a, b int) int {
		return cmp.Or(cmp.Compare(splits[a].preference(), splits[b].preference()),
			cmp.Compare(len(names[a]), len(names[b])), cmp.Compare(names[a], names[b]))
	})]
}

// isLogName reports whether a prefix is a number or the usual name of a log file or directory.
// Other prefixes, as in ema/val_acc, are part of what is measured and must not be dropped.
func isLogName(prefix string) bool {
	switch strings.TrimRight(prefix, "0123456789_-") {
	case "", "results", "result", "trainer_state", "checkpoint", "version", "log", "logs", "history", "progress", "summary",
		"scalars", "stats", "runs", "run", "exp", "out", "output", "outputs", "lightning_logs", "tensorboard", "tb", "csv":
		return true
	}
	return false
}
