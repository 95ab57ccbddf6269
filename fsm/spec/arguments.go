package spec

import (
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
)

// commandLine is the command of a spec as shell text, with the named arguments of its programs.
type commandLine struct {
	text string
	// inner is the index of text in the spec's Command if it is the script of sh -c, and else 0.
	inner int
	calls []programCall
	args  []argument
}

// programCall is one of the programs that a command starts.
type programCall struct {
	// program is the name of its script or module, without directory and extension.
	program string
	end     int // the offset after its last argument
}

// argument is --lr 0.1, --lr=0.1, a flag such as --amp, an override such as +model.lr=0.1, or the
// placeholder {--lr}.
type argument struct {
	name string // as written, with its leading dashes or plus signs
	call int    // an index into commandLine.calls
	word commandWord
	// values is the text after "=" if joined is set. Otherwise it holds the words up to the next
	// option, of which some may be positional arguments.
	values []commandWord
	joined bool
}

var argumentName = pattern(`^(?:(--?[A-Za-z][\w.-]*)(?:=|$)|(\+{0,2}[A-Za-z_][\w./@-]*)=|\{(--[\w.-]+)\}$)`)

// parseCommand finds the named arguments in the command of a spec. It finds none in a script with
// a here-document, whose words need not be arguments.
func parseCommand(s *fsm.Spec) *commandLine {
	c := &commandLine{text: s.Shell, inner: innerScript(s.Command)}
	switch {
	case c.inner > 0:
		c.text = s.Command[c.inner]
	case s.Shell == "":
		c.text = QuoteWords(s.Command)
	}
	if strings.Contains(c.text, "<<") {
		return c
	}
	for words := shellWords(c.text); len(words) > 0; {
		end := slices.IndexFunc(words, func(w commandWord) bool { return w.operator })
		if end < 0 {
			end = len(words)
		}
		c.addCall(words[:end])
		words = words[min(end+1, len(words)):]
	}
	return c
}

var shellCommandFlag = pattern(`^-[a-z]*c$`)

// innerScript returns the index of the script in "sh -c SCRIPT", or 0 if there is none or if it
// passes on the arguments that follow it.
func innerScript(argv []string) int {
	shell := slices.IndexFunc(argv, func(word string) bool {
		return slices.Contains([]string{"sh", "bash", "dash", "zsh"}, path.Base(word))
	})
	for i := shell + 1; shell >= 0 && i+1 < len(argv) && strings.HasPrefix(argv[i], "-"); i++ {
		if shellCommandFlag().MatchString(argv[i]) && !strings.Contains(argv[i+1], "$@") {
			return i + 1
		}
	}
	return 0
}

// CommandWords returns the words of a command, with its placeholders. A script of sh -c that starts
// a program is split too.
func CommandWords(s *fsm.Spec) []string {
	if s.Shell != "" {
		return strings.Fields(s.Shell)
	}
	if i := innerScript(s.Command); i > 0 && slices.ContainsFunc(strings.Fields(s.Command[i]), IsScript) {
		return slices.Concat(s.Command[:i], strings.Fields(s.Command[i]), s.Command[i+1:])
	}
	return s.Command
}

var redirection = pattern(`^\d*[<>]`)

func (c *commandLine) addCall(words []commandWord) {
	if i := slices.IndexFunc(words, func(w commandWord) bool { return redirection().MatchString(c.text[w.from:w.to]) }); i >= 0 {
		words = words[:i]
	}
	at, program := programIn(words)
	if at < 0 {
		return
	}
	c.calls = append(c.calls, programCall{program: program, end: words[len(words)-1].to})
	for i := range words {
		w := &words[i]
		w.dynamic = w.dynamic || c.text[w.from:w.to] == w.text && strings.ContainsAny(w.text, "<>()")
	}
	for i := at + 1; i < len(words); i++ {
		m := argumentName().FindStringSubmatch(words[i].text)
		if m == nil {
			continue
		}
		a := argument{name: m[1] + m[2] + m[3], call: len(c.calls) - 1, word: words[i], joined: strings.HasSuffix(m[0], "=")}
		if a.joined {
			a.values = []commandWord{{text: a.word.text[len(m[0]):], dynamic: a.word.dynamic, to: a.word.to}}
		}
		for j := i + 1; !a.joined && m[3] == "" && j < len(words) && isValue(words[j].text, j == i+1); j++ {
			a.values = words[i+1 : j+1]
		}
		c.args = append(c.args, a)
	}
}

// programIn returns the index and the name of the program among the words of a call, or -1. The
// words before it set variables or belong to a launcher, such as torchrun.
func programIn(words []commandWord) (int, string) {
	for i, w := range words {
		isConfig := i > 0 && (strings.Contains(words[i-1].text, "-conf") || strings.Contains(words[i-1].text, "-cfg"))
		if IsScript(w.text) && !isConfig && !strings.Contains(w.text, "=") {
			return i, strings.TrimSuffix(path.Base(w.text), path.Ext(w.text))
		}
	}
	first := slices.IndexFunc(words, func(w commandWord) bool { return w.text != "env" && !hydraOverride().MatchString(w.text) })
	if first < 0 {
		return -1, ""
	}
	for i := first + 2; i < len(words); i++ {
		if words[i-1].text == "-m" && plainModule().MatchString(words[i].text) {
			return i, path.Base(strings.ReplaceAll(words[i].text, ".", "/"))
		}
	}
	return first, path.Base(words[first].text)
}

var plainModule = pattern(`^[A-Za-z_][\w.]*$`)

// isValue reports whether a word may be a value of the option before it. Only the first value may
// look like an override.
func isValue(word string, first bool) bool {
	isOption := strings.HasPrefix(word, "-") && word != "-" && !isNumber(word) || strings.HasPrefix(word, "{--")
	return !isOption && (first || !hydraOverride().MatchString(word))
}

func isNumber(word string) bool {
	_, err := strconv.ParseFloat(word, 64)
	return err == nil
}

// CanonicalKey returns the spelling that batch_size, batch-size and --batch-size have in common.
func CanonicalKey(name string) string {
	return strings.ReplaceAll(strings.Trim(name, "{}+-"), "-", "_")
}

// ownValues returns the words that certainly are values of the argument: the first one, or a series
// of numbers.
func (a *argument) ownValues() []commandWord {
	n := min(1, len(a.values))
	for n < len(a.values) && isNumber(a.values[n-1].text) && isNumber(a.values[n].text) {
		n++
	}
	return a.values[:n]
}

// computed reports whether the shell computes one of the argument's values.
func (a *argument) computed() bool {
	return slices.ContainsFunc(a.ownValues(), func(w commandWord) bool { return w.dynamic })
}

// hasPlaceholder reports whether the argument's value may depend on the config.
func (a *argument) hasPlaceholder() bool {
	return strings.Contains(a.word.text+strings.Join(textsOf(a.ownValues()), ""), "{")
}

// consistent reports whether args, which have the same name, stand for one parameter. They do not
// if different programs get different values.
func consistent(args []argument) bool {
	return !slices.ContainsFunc(args, func(a argument) bool {
		return a.call != args[0].call && !slices.Equal(textsOf(a.ownValues()), textsOf(args[0].ownValues()))
	})
}

func textsOf(words []commandWord) []string {
	texts := make([]string, len(words))
	for i, w := range words {
		texts[i] = w.text
	}
	return texts
}

// CommandText returns the command of an experiment, with its values, as one would type it in a
// shell. The placeholders of a trial that has no values yet remain. It returns "" for cvlab-kit.
func CommandText(s *fsm.Spec, ordinal int) string {
	argv, err := Argv(s, ordinal, "")
	switch {
	case err != nil || !s.Chosen(ordinal):
		return s.Shell + TypedWords(s.Command)
	case s.Shell != "" && len(argv) == len([]string{"bash", "-c", s.Shell}):
		return argv[2]
	}
	return TypedWords(argv)
}

var needsNoQuotes = pattern(`^(?:[\pL\pN_./:@%+,=-]|\{[\w.-]+\})+$`)

// TypedWords is like QuoteWords, but leaves --lr=0.1 and placeholders unquoted, as people do.
func TypedWords(words []string) string {
	out := slices.Clone(words)
	for i, w := range words {
		if !needsNoQuotes().MatchString(w) {
			out[i] = QuoteWords([]string{w})
		}
	}
	return strings.Join(out, " ")
}
