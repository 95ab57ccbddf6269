package cmdline

import (
	"errors"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/deveronica/cvlab/fsm/spec/internal/lazyregexp"
)

// The parser recurses without a limit, and takes kilobytes of stack for each open bracket.
const maxScript, maxBrackets = 128 << 10, 4000

var braced = lazyregexp.New(`\$?(?:\{\{[\w.-]+\}\}|\{[\w.-]+\})`)

// walk parses a bash script and visits its nodes, as syntax.Walk does. Placeholders are parsed as
// names of the same length, because arithmetic allows no braces.
func walk(script string, visit func(syntax.Node) bool) error {
	if len(script) > maxScript || strings.Count(script, "(")+strings.Count(script, "[") > maxBrackets {
		return errors.New("too long to parse")
	}
	script = braced().ReplaceAllStringFunc(script, func(text string) string {
		if text[0] == '$' {
			return text
		}
		return strings.Repeat("_", len(text))
	})
	file, err := syntax.NewParser().Parse(strings.NewReader(script), "")
	if err == nil {
		syntax.Walk(file, visit)
	}
	return err
}

func span(n syntax.Node) (from, to int) { return int(n.Pos().Offset()), int(n.End().Offset()) }

// Scan returns the words of each simple command of a bash script, without quotes, redirections and
// leading assignments. A command inside $(…) is part of a word.
func Scan(script string) (calls [][]Word, err error) {
	err = walk(script, func(n syntax.Node) bool {
		if call, ok := n.(*syntax.CallExpr); ok && len(call.Args) > 0 {
			words := make([]Word, len(call.Args))
			for i, arg := range call.Args {
				words[i].From, words[i].To = span(arg)
				words[i].add(script, arg.Parts, escapedBare().ReplaceAllString)
			}
			calls = append(calls, words)
		}
		_, isWord := n.(*syntax.Word)
		return !isWord
	})
	return calls, err
}

// These match a line continuation or an escaped character, outside and inside double quotes.
var (
	escapedBare   = lazyregexp.New(`\\(?:\r?\n|(.))`)
	escapedQuoted = lazyregexp.New("\\\\(?:\\r?\\n|([$`\"\\\\]))")
)

// add appends parts to the word's text. An expansion stays as it is written.
func (w *Word) add(script string, parts []syntax.WordPart, unescape func(text, with string) string) {
	for _, part := range parts {
		from, to := span(part)
		switch part := part.(type) {
		case *syntax.Lit:
			w.Text += unescape(script[from:to], "$1")
		case *syntax.DblQuoted:
			w.add(script, part.Parts, escapedQuoted().ReplaceAllString)
		case *syntax.SglQuoted:
			_, text, _ := strings.Cut(script[from:to-1], "'")
			w.Text += text
			w.Dynamic = w.Dynamic || part.Dollar
		default:
			w.Text += script[from:to]
			w.Dynamic = true
		}
	}
}

// Quoting is how the shell reads a byte of a script.
type Quoting byte

// The kinds of quoting.
const (
	Bare         Quoting = iota
	DoubleQuoted         // also in a here-document
	SingleQuoted         // '…'
	DollarQuoted         // $'…'
	NoParameters         // a here-document that expands nothing, or arithmetic, which evaluates text
)

// Quotings returns the quoting of each byte of a bash script.
func Quotings(script string) ([]Quoting, error) {
	all := make([]Quoting, len(script)+1)
	mark := func(n syntax.Node, q Quoting) { // inner nodes are visited later
		from, to := span(n)
		if q == Bare || all[from] != NoParameters { // quotes do not help in arithmetic
			copy(all[from:], slices.Repeat([]Quoting{q}, to-from))
		}
	}
	return all, walk(script, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.CmdSubst:
			mark(n, Bare)
		case *syntax.DblQuoted:
			mark(n, DoubleQuoted)
		case *syntax.SglQuoted:
			if n.Dollar {
				mark(n, DollarQuoted)
			} else {
				mark(n, SingleQuoted)
			}
		case *syntax.ArithmExp, *syntax.ArithmCmd, *syntax.CStyleLoop, *syntax.LetClause:
			mark(n, NoParameters)
		case *syntax.Redirect:
			from, to := span(n.Word)
			if n.Hdoc != nil && strings.ContainsAny(script[from:to], `'"\`) {
				mark(n.Hdoc, NoParameters)
			} else if n.Hdoc != nil {
				mark(n.Hdoc, DoubleQuoted)
			}
		}
		return true
	})
}
