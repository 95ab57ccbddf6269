package spec

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
)

// Argv gives the words to start for the experiment with an ordinal (0-based, below s.Count()); nil when cvlab-kit runs. In
// every word a placeholder stands for the experiment's value of a key of the config; see placeholder.go. What the config does not
// have, and device and cvlab, stays as it is. The files of the experiment's config are in dir; "" is where it starts.
//
// A list of words is run without a shell. A text is run by bash -c. No value can break out of its place there: a value of
// letters, digits and _ . / : @ % + , - is written into the script; any other becomes a positional parameter of the shell,
// which is expanded but never parsed as script.
func Argv(s *fsm.Spec, ordinal int, dir string) ([]string, error) {
	if s.NeedsKit() {
		return nil, nil
	}
	values, err := fillers(s, ordinal, dir)
	if err != nil {
		return nil, fmt.Errorf("expand the command of experiment %d of its sweep: %w", ordinal, err)
	}
	if s.Shell != "" {
		return shellArgv(s.Shell, values), nil
	}
	argv := make([]string, 0, len(s.Command))
	for _, word := range s.Command {
		if words, known := values[word]; known {
			argv = append(argv, words...)
			continue
		}
		argv = append(argv, fill(word, values, inWord))
	}
	return argv, nil
}

// Environ gives the experiment's own variables, with its values in place of their placeholders.
func Environ(s *fsm.Spec, ordinal int, dir string) (map[string]string, error) {
	values, err := fillers(s, ordinal, dir)
	if err != nil {
		return nil, fmt.Errorf("expand the variables of experiment %d of its sweep: %w", ordinal, err)
	}
	env := maps.Clone(s.Env)
	for name, text := range env { // any order: each is filled by itself
		env[name] = fill(text, values, inWord)
	}
	return env, nil
}

// inWord writes what a placeholder becomes within a word or a variable.
func inWord(words []string, _ int) string {
	if len(words) == 1 {
		return words[0]
	}
	return cmdline.QuoteWords(words)
}

func shellArgv(script string, values map[string][]string) []string {
	var params []string
	quotes := quoteScan{script: script}
	place := func(v string, quote byte) string {
		if cmdline.Harmless().MatchString(v) {
			return v
		}
		n := slices.Index(params, v)
		if n < 0 {
			n = len(params)
			params = append(params, v)
		}
		ref := "${" + strconv.Itoa(n+1) + "}"
		switch quote {
		case '"':
			return ref
		case '\'':
			return `'"` + ref + `"'`
		}
		return `"` + ref + `"`
	}
	script = fill(script, values, func(words []string, offset int) string {
		out, quote := make([]string, len(words)), quotes.upTo(offset)
		for i, w := range words {
			out[i] = place(w, quote)
		}
		return strings.Join(out, " ")
	})
	if len(params) == 0 {
		return []string{"bash", "-c", script}
	}
	return append([]string{"bash", "-c", script, "bash"}, params...)
}

// quoteScan follows the quotes of a script. A wrong answer, as inside of a here-document, puts quotes where none belong; it
// cannot make a value into script.
type quoteScan struct {
	script string
	at     int
	open   byte
}

// upTo gives the quote that the script is inside of at an offset, 0 for none; offsets must not go back.
func (q *quoteScan) upTo(offset int) byte {
	for ; q.at < offset; q.at++ {
		switch c := q.script[q.at]; {
		case c == '\\' && q.open != '\'':
			q.at++
		case q.open == 0 && (c == '"' || c == '\''):
			q.open = c
		case c == q.open:
			q.open = 0
		}
	}
	return q.open
}

// CommandText returns the command of an experiment, with its values, as one would type it in a
// shell. The placeholders of a trial that has no values yet remain. It returns "" for cvlab-kit.
func CommandText(s *fsm.Spec, ordinal int) string {
	argv, err := Argv(s, ordinal, "")
	switch {
	case err != nil || !s.Chosen(ordinal):
		return s.Shell + cmdline.TypedWords(s.Command)
	case s.Shell != "" && len(argv) == len([]string{"bash", "-c", s.Shell}):
		return argv[2]
	}
	return cmdline.TypedWords(argv)
}
