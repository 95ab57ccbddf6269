package trainings

import (
	"fmt"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/fsm/spec"
)

// changing matches the times and ports that a script passes.
var changing = pattern(`\d[\d_:T-]{6,}\d|tcp://\S*|port[= ]\d+`)

// identity is equal for the executions of one command.
func (x *execution) identity() string {
	return fmt.Sprint(x.Program, " ", x.Place, " ", changing().ReplaceAllString(x.Command, ""))
}

// config tells the executions of one command apart, as far as anything does.
func (x *execution) config() string {
	return x.Digest + " " + changing().ReplaceAllString(x.log(), "")
}

// likeness is how certainly an execution belongs to an earlier training.
type likeness int

const (
	unrelated likeness = iota
	resumedDifferently
	sameCommand
	sameCommandAndConfig
	resumed
)

// continuedBy returns the training that an execution repeats or continues, or nil for a new one.
func (s *Set) continuedBy(x *execution, a *Attempt) (best *Training) {
	most := unrelated
	for _, t := range s.List {
		if l := s.compare(t, x, a); l > most {
			best = t
			most = l
		}
	}
	return best
}

func (s *Set) compare(t *Training, x *execution, a *Attempt) likeness {
	last := t.last()
	label := t.label()
	earlier := t.attempts[len(t.attempts)-1]
	isEarlier := earlier != a
	isRetry := !isEarlier && last.end() <= x.Began
	isOpen := (t.state.Unfinished() || last.suspect != nil) && (isEarlier || isRetry)
	isPass := last.pass > 0 || x.pass > 0 || label.Key == foldKey
	isOtherPass := isPass && label.Key == x.label.Key && string(label.Value) != string(x.label.Value)
	// An attempt under an earlier release has no records, so only the order is known.
	lacksRecord := (last.Began == 0) != (x.Began == 0)
	mayBeSummary := x.Began == 0 && !x.isMeasured && x.firstPass().Advances == 0 && len(s.List) > 1
	isTraining := x.hasValues || x.trains
	if lacksRecord && isEarlier && isTraining && !mayBeSummary {
		if isOpen && x.firstPosition() > 1 {
			return resumed
		}
		return resumedDifferently
	}
	// A script may also train in several sittings.
	extends := isRetry && x.trains && x.loads(&last.process) && x.firstPosition() > 1
	mayContinue := isEarlier || isOpen || extends
	if !mayContinue || isOtherPass || last.Program != x.Program {
		return unrelated
	}
	hasSeed := func() bool { return !slices.Contains(differences(last, x), seedRole) }
	if extends && !isOpen {
		if len(differences(last, x)) == 0 && x.firstPosition() > last.firstPosition() {
			return resumed
		}
		return unrelated
	}
	// The parameters of a pass include its tracker's config.
	isSame := last.identity() == x.identity() && ((last.Command == x.Command && x.pass == 0) || hasSeed())
	mayBeSitting := x.Began == 0 && isSame && t == s.List[len(s.List)-1]
	goesOn := (isOpen || mayBeSitting) && x.firstPosition() > max(1, t.executions[0].firstPosition())
	hasSameAuthors, hasOtherAuthors := compareAuthors(last, x)
	if mayBeHelpers := (x.Began > 0 || !a.Script) && isOpen && !isPass; mayBeHelpers {
		hasOtherAuthors = false
	}
	mayHaveRenamedLog := isOpen || last.log() == "" || x.log() == ""
	mayHaveResumed := len(s.List) == 1 || x.Loaded
	switch {
	case hasOtherAuthors && !goesOn:
		return unrelated
	case hasOtherAuthors && (last.lacksEnd || !isOpen) && earlier.hasInvoked(x.authors):
		return unrelated // it resumes the next one, whose beginning was lost in a buffer
	case hasOtherAuthors && isSame:
		return resumedDifferently
	case isSame && (goesOn || (isRetry && last.Expected)):
		return resumed
	case isSame && isEarlier && last.config() == x.config():
		return sameCommandAndConfig
	case isSame && isEarlier && !earlier.editsConfig(last) && !a.editsConfig(x):
		return sameCommand
	case isEarlier && hasSameAuthors && x.Began == 0 && mayHaveRenamedLog:
		return sameCommand
	case isOpen && isEarlier && !isSame && len(differences(last, x)) == 0 && mayHaveResumed:
		return resumedDifferently
	case goesOn && (len(s.List) == 1 || hasSeed()):
		return resumedDifferently
	}
	return unrelated
}

// editsConfig reports whether a script has run the command of an execution with several configs.
func (a *Attempt) editsConfig(x *execution) bool {
	return slices.ContainsFunc(a.executions, func(o *execution) bool {
		return (o.showsTraining() || o.state.Unfinished()) && o.config() != x.config() && o.identity() == x.identity()
	})
}

// resumeKey matches the parameters that a script changes when it continues from a checkpoint.
var resumeKey = pattern(`(?i)resum|restor|continu|^start_|^(?:n_?|num_|max_)?(?:epochs|steps)$|^(?:ckpt|checkpoint)(?:_?path)?$`)

// differences returns the roles of the parameters in which two executions differ, apart from
// resuming.
func differences(a, b *execution) (roles []string) {
	for _, k := range tableOf([][]spec.Parameter{a.Values, b.Values}).Keys() {
		hasKey := func(p spec.Parameter) bool { return p.Key == k.Key }
		inBoth := slices.ContainsFunc(a.Values, hasKey) && slices.ContainsFunc(b.Values, hasKey)
		if (inBoth || a.Parsed == b.Parsed) && !resumeKey().MatchString(k.Key) { // only a parser adds defaults
			roles = append(roles, k.Role)
		}
	}
	return roles
}

// firstPosition returns the first epoch or step of an execution, or 0.
func (x *execution) firstPosition() float64 { return x.firstPass().First }

func (x *execution) firstPass() metrics.Pass {
	if x.hasValues {
		for _, log := range x.run.Logs() {
			if len(log.Passes) > 0 {
				return log.Passes[0]
			}
		}
	}
	return metrics.Pass{}
}
