package spec

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
)

// Argv gives the words to start for the experiment with an ordinal (0-based, below s.Count()); nil when cvlab-kit runs. In
// every word a placeholder stands for the experiment's value of a key of the config; see placeholder.go. What the config does not
// have, and device and cvlab, stays as it is. The files of the experiment's config are in dir; "" is where it starts.
//
// A list of words is run without a shell. A text is run by bash -c. No value can break out of its place there: a value of
// letters, digits and _ . / : @ % + , - is written into the script; any other becomes a positional parameter of the shell,
// which is expanded but never parsed as script. Argv fails if such a value has a place where no parameter can stand.
func Argv(s *fsm.Spec, ordinal int, dir string) ([]string, error) {
	if s.NeedsKit() {
		return nil, nil
	}
	values, err := fillers(s, ordinal, dir)
	if err != nil {
		return nil, fmt.Errorf("expand the command of experiment %d of its sweep: %w", ordinal, err)
	}
	if s.Shell != "" {
		return shellArgv(s.Shell, values)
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

// parameterForms refer to a positional parameter as part of one word.
var parameterForms = [...]string{
	cmdline.Bare:         `"${%d}"`,
	cmdline.DoubleQuoted: `${%d}`,
	cmdline.SingleQuoted: `'"${%d}"'`,
	cmdline.DollarQuoted: `'"${%d}"$'`,
}

func shellArgv(script string, values map[string][]string) (_ []string, err error) {
	var params []string
	quotings := sync.OnceValues(func() ([]cmdline.Quoting, error) { return cmdline.Quotings(script) })
	place := func(v string, offset int) string {
		if cmdline.Harmless().MatchString(v) {
			return v
		}
		all, invalid := quotings()
		if invalid != nil || all[offset] == cmdline.NoParameters {
			why := message.New("config.shell_place")
			if invalid != nil {
				why = message.New("config.shell_syntax", "error", invalid.Error())
			}
			err = refuse(Problem{Key: blockKey + ".command", Message: why, Hint: message.New("config.hint_shell_place")})
			return ""
		}
		if !slices.Contains(params, v) {
			params = append(params, v)
		}
		return fmt.Sprintf(parameterForms[all[offset]], slices.Index(params, v)+1)
	}
	filled := fill(script, values, func(words []string, offset int) string {
		out := make([]string, len(words))
		for i, w := range words {
			out[i] = place(w, offset)
		}
		return strings.Join(out, " ")
	})
	switch {
	case err != nil:
		return nil, err
	case len(params) == 0:
		return []string{"bash", "-c", filled}, nil
	}
	return append([]string{"bash", "-c", filled, "bash"}, params...), nil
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
