package metrics

import (
	"slices"

	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
)

// WithRules is implemented by the Files of a run whose project may have reading rules.
type WithRules interface {
	// Rules returns the project's current rules.
	Rules() []string
}

// adoptRules drops what was read from the output if the project's rules have changed since.
func (r *Run) adoptRules() (changed bool, err error) {
	with, is := r.files.(WithRules)
	if !is {
		return false, nil
	}
	rules := with.Rules()
	if slices.Equal(rules, r.rules) {
		return false, nil
	}
	if s := r.sources[outputFile]; s != nil {
		err = r.drop(s, false)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.setRules(rules)
	r.version++
	return true, err
}

func (r *Run) setRules(rules []string) {
	r.rules = rules
	r.parsed = printed.ParseRules(rules)
	r.ruled = printed.RuledMetrics(rules)
}

// isRuled reports whether a series was read by a rule.
func (r *Run) isRuled(e *entry) bool { return e.File == outputFile && slices.Contains(r.ruled, e.Key) }

// shown removes the series that rules replace, and either those that were guessed from the output
// or, if fromOutput is set or there are no others, those of the files.
func (r *Run) shown(all []*entry, fromOutput bool) []*entry {
	ruled := map[string]bool{}
	measured := false
	for _, e := range all {
		ruled[e.Key] = ruled[e.Key] || r.isRuled(e)
		measured = measured || (e.File != SystemFile && e.File != outputFile)
	}
	fromOutput = fromOutput || !measured
	return slices.DeleteFunc(all, func(e *entry) bool {
		isReplaced := ruled[e.Key] || e.Key == epochsKey || fromOutput != (e.File == outputFile)
		return !r.isRuled(e) && e.File != SystemFile && isReplaced
	})
}
