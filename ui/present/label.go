package present

import (
	"bytes"
	"cmp"
	"path"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"weak"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
)

// Limits of a label.
const (
	maxLabelParams = 3 // does not apply to swept values, which are all needed
	maxLabelScript = 48
	maxLabelValue  = 24
	// A run is compared with up to maxCompared earlier ones among the last maxSearched submissions.
	maxCompared = 3
	maxSearched = 100
)

// Label returns what people see in place of a generated name, such as "train.py lr=0.1". It returns
// "" if the run has a name of its own or is hidden. It uses only the spec without secrets.
func (s *Presenter) Label(e *fsm.Experiment) string {
	x := s.outline(e)
	switch {
	case x == nil || x.script == "":
		return ""
	case s.batch(e.Batch).Count > 1:
		return labelOf(x.script, s.swept(e))
	}
	return labelOf(x.script, x.params)
}

// Script returns the part of Label before the parameters.
func (s *Presenter) Script(e *fsm.Experiment) string {
	if x := s.outline(e); x != nil {
		return x.script
	}
	return ""
}

func labelOf(script string, params []fsm.Param) string {
	words := strings.Fields(script)
	for _, p := range params {
		if value := ParamText(p.Value); !spec.HasHidden(value) {
			words = append(words, p.Key+"="+shortValue(value))
		}
	}
	return strings.Join(words, " ")
}

// shortValue rounds a sampled number as tables do, and shortens a long path or text to one line.
func shortValue(value string) string {
	if n, err := strconv.ParseFloat(value, 64); err == nil && displayed(n) != n {
		return strconv.FormatFloat(displayed(n), 'g', -1, 64)
	}
	if len(value) > maxLabelValue && strings.Contains(value, "/") {
		value = "…/" + path.Base(value)
	}
	return message.Clip(strings.Join(strings.Fields(value), " "), maxLabelValue)
}

// outline holds the parts of a label that take parsing.
type outline struct {
	script string
	// params is nil in a sweep. received is the Experiment.Received that it reflects.
	params   []fsm.Param
	received string
}

// outlines holds an *outline for each weak.Pointer to a batch, for as long as the batch is in use.
// Every list shows labels, and most have no Cache that outlives the request.
var outlines sync.Map

// outline returns nil for a run without a label.
func (s *Presenter) outline(e *fsm.Experiment) *outline {
	b := s.View.Batch(e.Batch)
	if e.Hidden || b == nil || !b.IsUnnamed(e) {
		return nil
	}
	key := weak.Make(b)
	cached, _ := outlines.Load(key)
	if x, ok := cached.(*outline); ok && (b.Count > 1 || x.received == e.Received) {
		return x
	}
	x := &outline{script: s.script(e)}
	if b.Count == 1 {
		x.params = s.distinguishing(e, x.script)
		x.received = e.Received
	}
	if _, replaced := outlines.Swap(key, x); !replaced {
		runtime.AddCleanup(b, func(key weak.Pointer[fsm.Batch]) { outlines.Delete(key) }, key)
	}
	return x
}

// script returns the script of a run with its first positional argument, which is often a config.
// For cvlab-kit, it returns the agent, or "" if the config names none.
func (s *Presenter) script(e *fsm.Experiment) string {
	shown := s.Spec(e)
	if shown.NeedsKit() {
		settings, _ := s.Submitted(e)
		return message.Clip(plainValue(FindParam(settings, "agent")), maxLabelScript)
	}
	program := shown.ResumeProgram()
	words := cmdline.CommandWords(shown)
	i := slices.IndexFunc(words, func(word string) bool { return path.Clean(word) == program })
	if i < 0 {
		return message.Clip(cmp.Or(program, "shell"), maxLabelScript)
	}
	script := path.Base(program)
	if rest := words[i+1:]; len(rest) > 0 && isPositional(rest[0]) {
		script += " " + path.Base(rest[0])
	}
	return message.Clip(script, maxLabelScript)
}

func isPositional(word string) bool {
	return word != "" && !strings.HasPrefix(word, "-") && !strings.ContainsAny(word, "={}$&|;<>\\") && !spec.HasHidden(word)
}

// distinguishing returns the parameters for the label of a run that is alone in its batch: all if
// they are few, or else those in which it differs from the runs before it, or else its first
// options. Later runs do not change a label, so that people recognize it.
func (s *Presenter) distinguishing(e *fsm.Experiment, script string) []fsm.Param {
	settings, options := s.Submitted(e)
	if !s.Spec(e).NeedsKit() {
		settings = s.passedBy(e).Correct(settings, spec.DecodeReceived(e.Received))
	}
	settings = slices.DeleteFunc(settings, func(p fsm.Param) bool {
		isStructural := slices.Contains([]string{"command", "project", "agent"}, p.Key)
		isInScript := strings.Contains(script, p.Key+"=") || strings.Contains(script, "--"+p.Key)
		return isStructural || isInScript || incidentalKey().MatchString(p.Key) || spec.HasHidden(string(p.Value))
	})
	if len(settings) <= maxLabelParams {
		return slices.Clone(settings) // the cache must not retain the longer array
	}
	var chosen []fsm.Param
	choose := func(wanted func(fsm.Param) bool) {
		for _, p := range settings {
			if len(chosen) < maxLabelParams && !hasKey(chosen, p.Key) && wanted(p) {
				chosen = append(chosen, p)
			}
		}
	}
	for _, earlier := range s.predecessors(e) {
		theirs, _ := s.Submitted(earlier)
		choose(func(p fsm.Param) bool {
			isSame := func(o fsm.Param) bool { return o.Key == p.Key && bytes.Equal(o.Value, p.Value) }
			return !slices.ContainsFunc(theirs, isSame)
		})
	}
	if len(chosen) == 0 {
		choose(func(p fsm.Param) bool { return slices.Contains(options, p.Key) })
	}
	return chosen
}

// predecessors returns the owner's latest earlier runs of the same program in the same project,
// newest first. Whoever may read e may read them.
func (s *Presenter) predecessors(e *fsm.Experiment) []*fsm.Experiment {
	program := s.View.Batch(e.Batch).Program
	var found []*fsm.Experiment
	id := e.ID - 1
	for range maxSearched {
		other := s.View.Experiment(id)
		if other == nil || len(found) == maxCompared {
			break
		}
		if other.User == e.User && other.Project == e.Project && s.View.Batch(other.Batch).Program == program {
			found = append(found, other)
		}
		id = other.Batch - 1
	}
	return found
}
