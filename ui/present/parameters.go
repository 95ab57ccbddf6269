package present

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/ui/analysis"
	"github.com/deveronica/cvlab/ui/api"
)

// passedBy returns how the submission of an experiment passes values to its program.
func (s *Presenter) passedBy(e *fsm.Experiment) *spec.Passed {
	return s.submission(e).passed
}

// swept returns the swept values of an experiment, as its program received them.
func (s *Presenter) swept(e *fsm.Experiment) []fsm.Param {
	sp := &s.batch(e.Batch).Spec
	params := sp.Params(e.Ordinal)
	if len(params) == 0 || sp.NeedsKit() {
		return params
	}
	return s.passedBy(e).Correct(params, spec.DecodeReceived(e.Received))
}

// Variables returns the variables that are parameters of an experiment, if the view's user may read
// its code. Caches that all users share must not hold them.
func (s *Presenter) Variables(e *fsm.Experiment) map[string]string {
	if b := s.View.Batch(e.Batch); b != nil && b.Spec.Terminal != nil && !s.View.HidesCode(b) {
		return b.Spec.Variables()
	}
	return nil
}

// withVariables returns settings with those of Variables that they lack.
func (s *Presenter) withVariables(e *fsm.Experiment, settings []fsm.Param) []fsm.Param {
	variables := s.Variables(e)
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		value := json.RawMessage(variables[name])
		if !cmdline.IsNumber(variables[name]) || !json.Valid(value) {
			value, _ = json.Marshal(variables[name]) // a string can always be encoded
		}
		if !hasKey(settings, name) {
			settings = append(slices.Clip(settings), fsm.Param{Key: name, Value: value})
		}
	}
	return settings
}

// parameters adds what an experiment's program received to its details.
func (s *Presenter) parameters(e *fsm.Experiment, d *api.Detail) {
	asked := s.Spec(e)
	got := spec.DecodeReceived(e.Received)
	d.Received = s.withVariables(e, nil)
	if asked.NeedsKit() {
		return
	}
	d.CommandLine = spec.CommandText(asked, e.Ordinal)
	for _, p := range got.Parameters {
		d.Received = append(d.Received, fsm.Param{Key: p.Key, Value: p.Value})
	}
	for _, m := range s.passedBy(e).Mismatches(e.Ordinal, got) {
		x := api.Mismatch{Key: m.Key, Submitted: m.Submitted}
		sentence := message.New("params.not_received", "key", m.Key, "submitted", m.Submitted)
		if !m.Unused {
			x.Received = &m.Received
			sentence = message.New("params.differs", "key", m.Key, "submitted", m.Submitted, "received", m.Received)
		}
		x.Sentence = x.Codes.Say("sentence", sentence)
		d.Mismatches = append(d.Mismatches, x)
	}
}

// Parameters returns the parameters by which tables and legends compare runs. An evaluation has
// those of its training and, under analysis.EvalPrefix, its command and what distinguishes it from
// the other evaluations.
func (s *Presenter) Parameters(runs []*fsm.Experiment) [][]fsm.Param {
	trainings := slices.Clone(runs)
	var evaluations []*fsm.Experiment
	var indexes []int
	for i, e := range runs {
		if training := s.Evaluated(e); training != nil {
			trainings[i] = training
			evaluations = append(evaluations, e)
			indexes = append(indexes, i)
		}
	}
	all, own := s.ownParameters(trainings), s.ownParameters(evaluations)
	for i, e := range evaluations {
		// The name under which the checkpoint arrives must not separate seeds.
		for _, f := range s.Spec(e).Files {
			own[i] = slices.DeleteFunc(own[i], func(p fsm.Param) bool { return plainValue(p.Value) == f.Name })
		}
		own[i] = append(own[i], s.evaluationInputs(e)...)
	}
	same := Differences(make([]uint64, len(own)), own).Same
	for i, run := range indexes {
		for _, p := range own[i] {
			if p.Key == "command" || !hasKey(same, p.Key) {
				all[run] = append(all[run], fsm.Param{Key: analysis.EvalPrefix + p.Key, Value: p.Value})
			}
		}
	}
	return all
}

func (s *Presenter) ownParameters(runs []*fsm.Experiment) [][]fsm.Param {
	settings := make([][]fsm.Param, len(runs))
	for i, e := range runs {
		settings[i], _ = s.Submitted(e)
	}
	s.Actual(runs, settings)
	return settings
}

// param returns the value that a column of Parameters has for e among any other runs, or nil.
func (s *Presenter) param(e *fsm.Experiment, name string) json.RawMessage {
	training := s.Evaluated(e)
	value := s.ownParam(cmp.Or(training, e), name, nil)
	if value == nil && training != nil {
		return s.ownParam(e, strings.TrimPrefix(name, analysis.EvalPrefix), s.evaluationInputs(e))
	}
	return value
}

// ownParam looks up a parameter in the order of Actual, and then in more. A filter calls it for
// every run, so it decodes only what mentions the last word of the name.
func (s *Presenter) ownParam(e *fsm.Experiment, name string, more []fsm.Param) json.RawMessage {
	overrides := func(t fsm.Training) bool { return FindParam(t.Params, name) != nil }
	if e.Results.HasSeveral() && slices.ContainsFunc(e.Results.Trainings, overrides) {
		return nil
	}
	more = s.withVariables(e, more)
	word := strings.ToLower(name[strings.LastIndexAny(name, "-_.")+1:])
	list, _ := s.Submitted(e)
	list = slices.DeleteFunc(list, func(p fsm.Param) bool { return !strings.Contains(strings.ToLower(p.Key), word) })
	if s.View.Spec(e).NeedsKit() {
		return FindParam(append(withTraining(e, list), more...), name)
	}
	got := spec.DecodeReceived(linesWith(e.Received, word))
	passed := s.passedBy(e)
	list = withTraining(e, passed.Correct(list, got))
	for _, p := range got.Parameters {
		list = append(list, fsm.Param{Key: p.Key, Value: p.Value})
	}
	if p := got.Find(name); p != nil { // by the name of its option
		list = append(list, fsm.Param{Key: name, Value: p.Value})
	}
	return FindParam(slices.Concat(list, passed.Typed(), more), name)
}

// linesWith returns the first line of received, which names the program, and at least those that
// contain a lowercase word in any case.
func linesWith(received, word string) string {
	lower := strings.ToLower(received)
	if word == "" || len(lower) != len(received) { // offsets would differ
		return received
	}
	kept, _, _ := strings.Cut(received, "\n")
	for end := len(kept); ; {
		i := strings.Index(lower[end:], word)
		if i < 0 {
			return kept
		}
		start := strings.LastIndexByte(received[:end+i+1], '\n') + 1
		line, _, _ := strings.Cut(received[start:], "\n")
		kept += "\n" + line
		end = max(start+len(line), end+i+1)
	}
}

// FindParam returns the value of the first key that a name refers to, or nil. Dashes equal
// underscores. Without an exact match, it ignores case, and then accepts the end of a dotted key.
func FindParam(list []fsm.Param, name string) json.RawMessage {
	for _, matches := range []func(key, name string) bool{
		func(key, name string) bool { return key == name },
		strings.EqualFold,
		func(key, name string) bool { return strings.HasSuffix(strings.ToLower(key), "."+strings.ToLower(name)) },
	} {
		for _, p := range list {
			if matches(cmdline.CanonicalKey(p.Key), cmdline.CanonicalKey(name)) {
				return p.Value
			}
		}
	}
	return nil
}

// Actual replaces each of settings, which holds what the run with the same index was submitted
// with, by what its program received. It adds a default only where that matters for comparing these
// runs: if another one sets the key, or has another default. It does not modify the lists.
func (s *Presenter) Actual(runs []*fsm.Experiment, settings [][]fsm.Param) {
	c := columns{spellings: map[string]string{}, resolved: map[[2]string]string{}}
	received := make([]spec.Received, len(runs))
	for i, e := range runs {
		if s.Spec(e).NeedsKit() {
			settings[i] = withTraining(e, settings[i])
			continue
		}
		received[i] = spec.DecodeReceived(e.Received)
		settings[i] = withTraining(e, s.passedBy(e).Correct(settings[i], received[i]))
		for j, p := range settings[i] {
			if key := c.add(p.Key); !hasKey(settings[i], key) {
				settings[i][j].Key = key
			}
		}
	}
	c.addVarying(received)
	for i, e := range runs {
		known := received[i].Parameters
		for _, p := range s.passedBy(e).Typed() {
			known = append(known, spec.Parameter{Key: p.Key, Value: p.Value})
		}
		for _, p := range known {
			if key := c.of(p); key != "" && !hasKey(settings[i], key) {
				settings[i] = append(settings[i], fsm.Param{Key: key, Value: p.Value})
			}
		}
		settings[i] = s.withVariables(e, settings[i])
	}
}

func hasKey(list []fsm.Param, key string) bool {
	return slices.ContainsFunc(list, func(p fsm.Param) bool { return p.Key == key })
}

// columns holds the keys by which runs are compared.
type columns struct {
	spellings map[string]string    // the first one of each canonical key
	resolved  map[[2]string]string // caches of, by key and options
}

// add adds a key, and returns its spelling in the comparison.
func (c *columns) add(key string) string {
	canonical := cmdline.CanonicalKey(key)
	if c.spellings[canonical] == "" {
		c.spellings[canonical] = key
		clear(c.resolved)
	}
	return c.spellings[canonical]
}

// of returns the key under which a parameter is compared, or "" if it is not.
func (c *columns) of(p spec.Parameter) string {
	key, cached := c.resolved[[2]string{p.Key, p.Options}]
	if cached {
		return key
	}
	for _, name := range append([]string{p.Key}, strings.Fields(p.Options)...) {
		name = cmdline.CanonicalKey(name)
		if key == "" && p.HasName(name) && !slices.Contains([]string{"command", "project", "run_name"}, name) {
			key = c.spellings[name]
		}
	}
	c.resolved[[2]string{p.Key, p.Options}] = key
	return key
}

// addVarying adds the defaults that differ between runs, except incidental ones and those that
// follow from the choice of a Hydra group.
func (c *columns) addVarying(received []spec.Received) {
	first := map[string][]byte{}
	settled := map[string]bool{}
	for _, got := range received {
		for _, p := range got.Parameters {
			value, seen := first[p.Key]
			if !seen {
				first[p.Key] = p.Value
			}
			if !seen || settled[p.Key] || bytes.Equal(value, p.Value) {
				continue
			}
			settled[p.Key] = true
			group, _, _ := strings.Cut(p.Key, ".")
			incidental := incidentalKey().MatchString(p.Key) || incidentalValue().Match(value) || incidentalValue().Match(p.Value)
			if c.of(p) == "" && c.spellings[cmdline.CanonicalKey(group)] == "" && !incidental {
				c.add(p.Key)
			}
		}
	}
}

var (
	// incidentalKey matches the parameters that say where or when a program ran.
	incidentalKey = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)(^|[._])(dir|folder|out|output|port|url|host(name)?|pid|(local|node|global)_rank|gpus?|device|resume|time(stamp)?|date|uuid|(run|exp|experiment|job|wandb)_?(name|id))$|(log|out|save|work)dir$|^(id|name)$`)
	})
	// incidentalValue matches JSON with an absolute path, a date, a Unix time or a random ID.
	incidentalValue = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^"(/|.*(\d\d[-:_]\d\d[-:_]\d\d|\d{6}|[0-9a-f]{8}))|^[12]\d{9}(\.|\d{3}$|$)`)
	})
)
