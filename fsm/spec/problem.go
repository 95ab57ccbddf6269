package spec

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/internal/usertext"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
)

// Problem is one thing that is wrong, or likely to go wrong, with a place in the text and a way out.
type Problem struct {
	// Line and Column count from 1, columns in characters; 0 is unknown, as for what an option said.
	Line, Column int
	// Key is the dotted key it is about; empty when it is about the text as a whole.
	Key string
	// Message says what is wrong; Hint says what to do, and may be empty.
	Message, Hint message.Message
}

// String gives the problem on one line: "line 3, column 5: cvlab.gpus: … (hint)".
func (p Problem) String() string {
	var b strings.Builder
	if p.Line > 0 {
		fmt.Fprintf(&b, "line %d", p.Line)
		if p.Column > 0 {
			fmt.Fprintf(&b, ", column %d", p.Column)
		}
		b.WriteString(": ")
	}
	if p.Key != "" {
		b.WriteString(message.Clip(p.Key, 80) + ": ")
	}
	b.WriteString(p.Message.String())
	if !p.Hint.IsZero() {
		b.WriteString(" (" + p.Hint.String() + ")")
	}
	return b.String()
}

// Cause classifies the problems on which a program acts.
type Cause int

// Values of Cause. It is zero for any other problem.
const (
	CauseKitRefuses    Cause = iota + 1 // a component is missing or unknown
	CauseNothingToRun                   // the config has neither a command nor an agent
	CauseNotSearchable                  // a search has no ranges, or a trial has no values yet
	CauseSweptUnused                    // the program does not receive a swept key
	CauseTakenAsText                    // a value looks like a list or a number, but is text
)

var causes = message.Causes[Cause]{
	"kit.missing":              CauseKitRefuses,
	"kit.unknown":              CauseKitRefuses,
	"config.nothing_to_run":    CauseNothingToRun,
	"search.nothing_to_search": CauseNotSearchable,
	"search.not_chosen":        CauseNotSearchable,
	"config.swept_unused":      CauseSweptUnused,
	"config.list_is_text":      CauseTakenAsText,
	"config.comma_is_text":     CauseTakenAsText,
}

// CauseOf decodes the message of a problem, which is all that the API's form of it keeps.
func CauseOf(m message.Message) Cause { return causes.Of(m) }

// Error is the refusal of a submission, with all that is wrong with it. It has at least one problem.
type Error struct {
	Problems []Problem
}

// Error gives one line per problem.
func (e *Error) Error() string {
	lines := make([]string, len(e.Problems))
	for i, p := range e.Problems {
		lines[i] = p.String()
	}
	return strings.Join(lines, "\n")
}

func refuse(p Problem) error { return &Error{Problems: []Problem{p}} }

// report collects problems, so that one submission shows all of them at once.
type report struct {
	problems, warnings []Problem
	unsaid             int // warnings beyond maxWarnings
}

func (r *report) add(p Problem) {
	if len(r.problems) < maxProblems {
		r.problems = append(r.problems, p)
	}
}

func (r *report) warn(p Problem) {
	if len(r.warnings) < maxWarnings {
		r.warnings = append(r.warnings, p)
		return
	}
	r.unsaid++
}

// inOrder sorts problems as they stand in the text; those without a place go last.
func inOrder(list []Problem) {
	place := func(p Problem) (int, int) {
		if p.Line == 0 {
			return math.MaxInt, 0
		}
		return p.Line, p.Column
	}
	slices.SortStableFunc(list, func(a, b Problem) int {
		al, ac := place(a)
		bl, bc := place(b)
		return cmp.Or(cmp.Compare(al, bl), cmp.Compare(ac, bc))
	})
}

// finish gives the warnings, with a last one for those that were left out.
func (r *report) finish() []Problem {
	inOrder(r.warnings)
	if r.unsaid > 0 {
		return append(r.warnings, Problem{Message: message.New("config.more_warnings", "count", r.unsaid)})
	}
	return r.warnings
}

func (r *report) err() error {
	if len(r.problems) == 0 {
		return nil
	}
	inOrder(r.problems)
	return &Error{Problems: r.problems}
}

// at places a problem where a value or key stands in the text.
func at(n *yaml.Node, p Problem) Problem {
	if n != nil {
		p.Line, p.Column = n.Line, n.Column
	}
	return p
}

// Nearest gives the word of the list that was probably meant, or "". Only slips of one or two letters count.
func Nearest(word string, list []string) string {
	if len(word) > 64 {
		return ""
	}
	best, least := "", 3
	for _, w := range list {
		if d := usertext.Distance(strings.ToLower(word), w); d < least && d < len(w) {
			best, least = w, d
		}
	}
	return best
}

// asProblems gives an error as an *Error; false for no error at all.
func asProblems(err error) (*Error, bool) {
	if err == nil {
		return nil, false
	}
	if bad, ok := errors.AsType[*Error](err); ok {
		return bad, true
	}
	return &Error{Problems: []Problem{{Message: message.Of(err)}}}, true
}

// load is yamldoc.Load with an *Error.
func load(text string) (*yamldoc.Value, error) {
	root, err := yamldoc.Load(text)
	return root, fromYAML(err)
}

// withSets is yamldoc.WithSets with an *Error.
func withSets(text string, sets []string, kit bool) (string, error) {
	text, err := yamldoc.WithSets(text, sets, kit)
	return text, fromYAML(err)
}

func fromYAML(err error) error {
	if p, ok := errors.AsType[*yamldoc.Problem](err); ok {
		return refuse(Problem(*p))
	}
	return err
}
