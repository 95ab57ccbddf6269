// Package cmdline splits and quotes shell commands, and finds the named arguments in them.
package cmdline

import (
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/shells"
	"github.com/deveronica/cvlab/fsm/spec/internal/lazyregexp"
)

// Command is the command of a spec as shell text, with the named arguments of its programs.
type Command struct {
	Text string
	// Inner is the index of Text in the spec's Command if it is the script of sh -c, and else 0.
	Inner int
	Calls []Call
	Args  []Argument
}

// Call is one of the programs that a command starts.
type Call struct {
	// Program is the name of its script or module, without directory and extension.
	Program string
	End     int // the offset after its last argument
}

// Argument is --lr 0.1, --lr=0.1, a flag such as --amp, an override such as +model.lr=0.1, or the
// placeholder {--lr}.
type Argument struct {
	Name string // as written, with its leading dashes or plus signs
	Call int    // an index into Command.Calls
	Word Word
	// Values is the text after "=" if Joined is set. Otherwise it holds the words up to the next
	// option, of which some may be positional arguments.
	Values []Word
	Joined bool
}

var argumentName = lazyregexp.New(`^(?:(--?[A-Za-z][\w.-]*)(?:=|$)|(\+{0,2}[A-Za-z_][\w./@-]*)=|\{(--[\w.-]+)\}$)`)

// Parse finds the named arguments in the command of a spec. It finds none in a script that is not
// valid bash.
func Parse(s *fsm.Spec) *Command {
	c := &Command{Text: s.Shell, Inner: innerScript(s.Command)}
	switch {
	case c.Inner > 0:
		c.Text = s.Command[c.Inner]
	case s.Shell == "":
		c.Text = QuoteWords(s.Command)
	}
	calls, _ := Scan(c.Text)
	for _, words := range calls {
		c.addCall(words)
	}
	return c
}

var shellCommandFlag = lazyregexp.New(`^-[a-z]*c$`)

// innerScript returns the index of the script in "sh -c SCRIPT", or 0 if there is none or if it
// passes on the arguments that follow it.
func innerScript(argv []string) int {
	shell := slices.IndexFunc(argv, shells.IsPOSIX)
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

func (c *Command) addCall(words []Word) {
	for i := 1; i < len(words); i++ {
		if strings.ContainsAny(c.Text[words[i-1].To:words[i].From], "<>") { // an edit must not span a redirection
			words = words[:i]
		}
	}
	at, program := programIn(words)
	if at < 0 {
		return
	}
	c.Calls = append(c.Calls, Call{Program: program, End: words[len(words)-1].To})
	for i := at + 1; i < len(words); i++ {
		m := argumentName().FindStringSubmatch(words[i].Text)
		if m == nil {
			continue
		}
		a := Argument{Name: m[1] + m[2] + m[3], Call: len(c.Calls) - 1, Word: words[i], Joined: strings.HasSuffix(m[0], "=")}
		if a.Joined {
			a.Values = []Word{{Text: a.Word.Text[len(m[0]):], Dynamic: a.Word.Dynamic, To: a.Word.To}}
		}
		for j := i + 1; !a.Joined && m[3] == "" && j < len(words) && isValue(words[j].Text, j == i+1); j++ {
			a.Values = words[i+1 : j+1]
		}
		c.Args = append(c.Args, a)
	}
}

// programIn returns the index and the name of the program among the words of a call, or -1. The
// words before it set variables or belong to a launcher, such as torchrun.
func programIn(words []Word) (int, string) {
	for i, w := range words {
		isConfig := i > 0 && (strings.Contains(words[i-1].Text, "-conf") || strings.Contains(words[i-1].Text, "-cfg"))
		if IsScript(w.Text) && !isConfig && !strings.Contains(w.Text, "=") {
			return i, strings.TrimSuffix(path.Base(w.Text), path.Ext(w.Text))
		}
	}
	first := slices.IndexFunc(words, func(w Word) bool { return w.Text != "env" && !Override().MatchString(w.Text) })
	if first < 0 {
		return -1, ""
	}
	for i := first + 2; i < len(words); i++ {
		if words[i-1].Text == "-m" && plainModule().MatchString(words[i].Text) {
			return i, path.Base(strings.ReplaceAll(words[i].Text, ".", "/"))
		}
	}
	return first, path.Base(words[first].Text)
}

var plainModule = lazyregexp.New(`^[A-Za-z_][\w.]*$`)

// isValue reports whether a word may be a value of the option before it. Only the first value may
// look like an override.
func isValue(word string, first bool) bool {
	isOption := (strings.HasPrefix(word, "-") && word != "-" && !IsNumber(word)) || strings.HasPrefix(word, "{--")
	return !isOption && (first || !Override().MatchString(word))
}

// IsNumber reports whether a word is a number.
func IsNumber(word string) bool {
	_, err := strconv.ParseFloat(word, 64)
	return err == nil
}

// CanonicalKey returns the spelling that batch_size, batch-size and --batch-size have in common.
func CanonicalKey(name string) string {
	return strings.ReplaceAll(strings.Trim(name, "{}+-"), "-", "_")
}

// OwnValues returns the words that certainly are values of the argument: the first one, or a series
// of numbers.
func (a *Argument) OwnValues() []Word {
	n := min(1, len(a.Values))
	for n < len(a.Values) && IsNumber(a.Values[n-1].Text) && IsNumber(a.Values[n].Text) {
		n++
	}
	return a.Values[:n]
}

// Computed reports whether the shell computes one of the argument's values.
func (a *Argument) Computed() bool {
	return slices.ContainsFunc(a.OwnValues(), func(w Word) bool { return w.Dynamic })
}

// HasPlaceholder reports whether the argument's value may depend on the config.
func (a *Argument) HasPlaceholder() bool {
	return strings.Contains(a.Word.Text+strings.Join(Texts(a.OwnValues()), ""), "{")
}

// Consistent reports whether args, which have the same name, stand for one parameter. They do not
// if different programs get different values.
func Consistent(args []Argument) bool {
	return !slices.ContainsFunc(args, func(a Argument) bool {
		return a.Call != args[0].Call && !slices.Equal(Texts(a.OwnValues()), Texts(args[0].OwnValues()))
	})
}

// Override matches key=value, with the + or ++ that Hydra allows. Its groups are both sides.
var Override = lazyregexp.New(`(?s)^(\+{0,2}[A-Za-z_][\w./@-]*)=(.*)$`)

// IsScript reports whether a file name is that of a Python or shell script, or of a notebook.
func IsScript(name string) bool {
	return slices.Contains([]string{".py", ".sh", ".bash", ".sbatch", ".slurm", ".ipynb"}, path.Ext(name))
}

// IsConfig reports whether a file name is that of a config file.
func IsConfig(name string) bool {
	return slices.Contains([]string{".yaml", ".yml", ".toml", ".gin", ".cfg", ".ini"}, path.Ext(name))
}
