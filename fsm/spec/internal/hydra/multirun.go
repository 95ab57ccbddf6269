// Package hydra lists the jobs of a Hydra multirun command.
package hydra

import (
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/spec/internal/usertext"
)

// Multirun is a Hydra command that runs several jobs in sequence, such as train.py -m lr=0.1,0.2.
type Multirun struct {
	words []cmdline.Word
	flags []int // indexes of the words that select multirun mode
	Axes  []Axis
}

// Axis is an override with several values.
type Axis struct {
	Word   int
	Key    string // as written, with a leading + or ++
	Values []string
}

// Find returns the first Hydra multirun in a spec's command, or nil if it has none that sweeps. The
// error reports a multirun whose jobs cannot be listed. A range may have at most limit values.
func Find(s *fsm.Spec, limit int) (*Multirun, error) {
	calls, _ := cmdline.Scan(s.Shell) // a script that is not valid bash is left alone
	var argv []cmdline.Word
	for _, word := range s.Command {
		argv = append(argv, cmdline.Word{Text: word})
	}
	for _, words := range append(calls, argv) {
		m := &Multirun{words: words}
		for i := 1; i < len(words); i++ {
			if selectsMultirun(words[i:]) {
				m.flags = append(m.flags, i)
			}
		}
		if len(m.flags) > 0 {
			if err := m.readAxes(limit); err != nil || len(m.Axes) > 0 {
				return m, err
			}
		}
	}
	return nil, nil
}

// selectsMultirun reports whether the first word is Hydra's multirun flag. Python's own -m is
// followed by a module name.
func selectsMultirun(words []cmdline.Word) bool {
	switch words[0].Text {
	case "--multirun", "hydra.mode=MULTIRUN":
		return true
	case "-m":
		return len(words) == 1 || strings.ContainsAny(words[1].Text, "=~>") || strings.HasPrefix(words[1].Text, "-")
	}
	return false
}

func (m *Multirun) readAxes(limit int) error {
	from := 0
	// Assignments before the program are environment variables.
	for from < len(m.words) && (m.words[from].Text == "env" || cmdline.Override().MatchString(m.words[from].Text)) {
		from++
	}
	for i := from; i < len(m.words); i++ {
		word := m.words[i]
		o := cmdline.Override().FindStringSubmatch(word.Text)
		if o == nil {
			continue
		}
		values, ok := valuesOf(o[2], 0, limit)
		setsSweeper := strings.Contains(o[1], "hydra/sweeper") || strings.Contains(o[1], "hydra.sweeper")
		if !ok || (word.Dynamic && values != nil) || setsSweeper {
			return message.Err("hydra.cannot_list", "override", usertext.Quote(word.Text))
		}
		if values != nil {
			m.Axes = append(m.Axes, Axis{Word: i, Key: o[1], Values: values})
		}
	}
	return nil
}

// Argv returns the command without its multirun flags, and with some words replaced, by index.
func (m *Multirun) Argv(replacements map[int]string) []string {
	var argv []string
	for i, word := range m.words {
		if text, is := replacements[i]; is {
			argv = append(argv, text)
		} else if !slices.Contains(m.flags, i) {
			argv = append(argv, word.Text)
		}
	}
	return argv
}

// Script is like Argv for the text of a shell script.
func (m *Multirun) Script(text string, replacements map[int]string) string {
	var edits []usertext.Edit
	for i, word := range m.words {
		if with, is := replacements[i]; is {
			edits = append(edits, usertext.Edit{From: word.From, To: word.To, Text: with})
		} else if slices.Contains(m.flags, i) {
			edits = append(edits, usertext.Edit{From: word.From - 1, To: word.To, Text: ""}) // with the preceding space
			if text[word.From-1] == '\n' {
				edits[len(edits)-1].From++
			}
		}
	}
	out, _ := usertext.ApplyEdits(text, edits) // words do not overlap
	return out
}
