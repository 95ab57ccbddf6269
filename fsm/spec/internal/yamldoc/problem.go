package yamldoc

import (
	"errors"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/fsm/message"
)

// Problem is an error or a note about a text. It converts to spec.Problem, which the public API
// exposes and which therefore cannot be declared here.
type Problem struct {
	Line, Column  int
	Key           string
	Message, Hint message.Message
}

func (p *Problem) Error() string { return p.Message.String() }

func refuse(p Problem) error { return &p }

// at places a problem at a node.
func at(n *yaml.Node, p Problem) Problem {
	p.Line = n.Line
	p.Column = n.Column
	return p
}

// placed gives a problem the line and column of a byte of the text.
func placed(text string, offset int, p Problem) Problem {
	before := text[:offset]
	p.Line = 1 + strings.Count(before, "\n")
	p.Column = 1 + utf8.RuneCountInString(before[strings.LastIndexByte(before, '\n')+1:])
	return p
}

// Reason gives what an error says, without the place in the text: a setting has one line.
func Reason(err error) message.Message {
	if bad, ok := errors.AsType[*Problem](err); ok {
		return bad.Message
	}
	_, what := syntaxError(err)
	return syntaxMessage(what)
}
