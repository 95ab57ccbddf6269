package present

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/ui/api"
)

// passedBy returns how the submission of an experiment passes values to its program.
func (s *Presenter) passedBy(e *fsm.Experiment) *spec.Passed {
	if s.passed[e.Batch] == nil {
		s.passed[e.Batch] = spec.PassedBy(s.Spec(e))
	}
	return s.passed[e.Batch]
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

// parameters adds what an experiment's program received to its details.
func (s *Presenter) parameters(e *fsm.Experiment, d *api.Detail) {
	asked, got := s.Spec(e), spec.DecodeReceived(e.Received)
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

// Actual replaces each of settings, which holds what the run with the same index was submitted
// with, by what its program received. It adds a default only where that matters for comparing these
// runs: if another one sets the key, or has another default. It does not modify the lists.
func (s *Presenter) Actual(runs []*fsm.Experiment, settings [][]fsm.Param) {
	c := columns{spellings: map[string]string{}, resolved: map[[2]string]string{}}
	received := make([]spec.Received, len(runs))
	for i, e := range runs {
		if s.Spec(e).NeedsKit() {
			continue
		}
		received[i] = spec.DecodeReceived(e.Received)
		settings[i] = s.passedBy(e).Correct(settings[i], received[i])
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
	first, settled := map[string][]byte{}, map[string]bool{}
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
