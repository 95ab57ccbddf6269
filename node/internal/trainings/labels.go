package trainings

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

// This file finds what a program calls its passes.

var (
	// counter matches "Fold 2/5", "seed_7" or "Seed set to 7".
	counter = pattern(`(?i)(?:\b|_)(fold|seed|run|repeat|split|stage|phase)(?: set to)?[ _:=#\[-]{0,3}(\d{1,6})(?:\b|_)`)
	// innerLoop matches the headings of epochs that are only a step of one training, and
	// possibleLoop matches those that may be.
	innerLoop    = pattern(`(?i)\b(?:client|episode|local[ _]epoch|(?:global|comm\w*)(?: training)? round)\b[^\n\d]{0,12}\d`)
	possibleLoop = pattern(`(?i)\b(?:rounds?|clients|episodes)\b[^\n\d]{0,12}\d`)
	// repeatCount matches the parameters that say how often a program trains.
	repeatCount = pattern(`(?i)^(?:(?:n|k|num|nb)_?)?(?:runs|itr|folds|seeds|repeats|splits)$|^(?:n|k|num)_?(?:fold|run|seed)$|^repeat$`)
	// stageName matches the words that announce a stage, but not a setting such as warmup=5.
	stageName = pattern(`(?m)\b(warm-?up|warming|pre-?train|fine[- ]?tun|unfreez|freez)(?:e|ing)?(?:[ .,\]]|$)`)
	// score matches a result in a heading, such as "acc: 0.9". Unlike a setting, it may differ.
	score    = pattern(`(?:acc|accuracy|loss|auc|f1|score|val|valid|test|train|time)[ :=]+[\d.]+`)
	foldName = pattern(`(?i)\bfold\W{0,3}\d`)
)

// parametersOfLog returns what the name of a log says about a training without the hooks.
func parametersOfLog(file string) []spec.Parameter {
	const key = "output_of"
	for _, at := range counter().FindAllStringSubmatchIndex(file, -1) {
		if word := strings.ToLower(file[at[2]:at[3]]); word == seedRole || word == foldKey {
			number, _ := strconv.Atoi(file[at[4]:at[5]]) // the pattern has checked it
			return []spec.Parameter{parameter(key, file[:at[4]]+"#"+file[at[5]:]), parameter(word, number)}
		}
	}
	return []spec.Parameter{parameter(key, file)}
}

// countedLabels numbers n passes as repetitions if an option such as --runs asks for that many, or
// returns nil. A later attempt that finishes with fewer has skipped the first ones.
func (r *Reader) countedLabels(x *execution, n int) (labels []spec.Parameter) {
	for _, p := range x.Values {
		total, _ := strconv.Atoi(string(p.Value))
		if bytes.HasPrefix(p.Value, []byte("[")) {
			total = bytes.Count(p.Value, []byte(",")) + 1
		}
		var skipped int
		if x.state == fsm.TrainingFinished {
			skipped = total - n
		}
		if total >= n && (skipped == 0 || r.status.Number > 1) && repeatCount().MatchString(p.Key) {
			for i := range n {
				labels = append(labels, parameter("replicate", skipped+i+1))
			}
			break
		}
	}
	return labels
}

// loggedHeadings returns pieces whose headings list the constant series of each pass, such as fold.
func loggedHeadings(list []*execution) []piece {
	pieces := make([]piece, len(list))
	for i, x := range list {
		for _, s := range x.run.Series() {
			if s.All.Min == s.All.Max {
				pieces[i].heading += fmt.Sprintln(s.Key, s.All.Min)
			}
		}
	}
	return pieces
}

// labelsOf returns the parameter by which headings count the passes, or nil if there is none. They
// must say nothing else, unlike "Run 2: lr=0.1".
func labelsOf(pieces []piece) []spec.Parameter {
	type mention struct {
		number int
		rest   string
	}
	byWord := map[string][]mention{}
	for _, p := range pieces {
		last := map[string]mention{}
		for line := range strings.Lines(strings.ToLower(p.heading)) {
			for _, at := range counter().FindAllStringSubmatchIndex(line, -1) {
				number, _ := strconv.Atoi(line[at[4]:at[5]]) // the pattern has checked it
				rest, _, _ := strings.Cut(counter().ReplaceAllString(line[at[1]:], ""), "epoch")
				last[line[at[2]:at[3]]] = mention{number, score().ReplaceAllString(rest, "")}
			}
		}
		for word, m := range last {
			conflicts := func(o mention) bool { return o.number == m.number || (word == "run" && o.rest != m.rest) }
			if !slices.ContainsFunc(byWord[word], conflicts) {
				byWord[word] = append(byWord[word], m)
			}
		}
	}
	keys := strings.NewReplacer("phase", stageKey, "split", "fold")
	for _, word := range []string{stageKey, "phase", "fold", "seed", "split", "repeat", "run"} {
		var labels []spec.Parameter
		for _, m := range byWord[word] {
			labels = append(labels, parameter(keys.Replace(word), m.number))
		}
		if len(labels) == len(pieces) {
			return labels
		}
	}
	return nil
}

// stageLabels numbers the passes as stages if each begins with other words for one, or returns nil.
func stageLabels(pieces []piece) (labels []spec.Parameter) {
	const nearby = 400 // bytes
	var words []string
	for i, p := range pieces {
		var word string
		for _, m := range stageName().FindAllStringSubmatch(strings.ToLower(p.heading[max(0, len(p.heading)-nearby):]), -1) {
			word = m[1]
		}
		if slices.Contains(words, word) {
			return nil
		}
		words, labels = append(words, word), append(labels, parameter(stageKey, i+1))
	}
	return labels
}
