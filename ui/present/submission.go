package present

import (
	"slices"
	"strings"
	"sync"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/ui/analysis"
)

// Cache keeps parsed submissions between requests. Parsing thousands of configs takes seconds, and
// a filter needs them for every keystroke. It holds no secrets, so all users share it. The zero
// value is ready for concurrent use.
type Cache struct {
	submissions sync.Map // *submission by batch ID
}

// submission holds what the experiments of a batch have in common.
type submission struct {
	// batch is the record that was parsed. The state replaces a record to change it.
	batch   *fsm.Batch
	shown   *fsm.Spec // without secrets
	command string
	passed  *spec.Passed
	// settings returns those that are not swept, and the keys of the command's options.
	settings func() ([]fsm.Param, []string)
}

func (s *Presenter) submission(e *fsm.Experiment) *submission {
	batch := s.View.Batch(e.Batch) // a redacted record equals no cached one
	cached, _ := s.Cache.submissions.Load(e.Batch)
	if x, ok := cached.(*submission); ok && x.batch == batch {
		return x
	}
	shown := s.Spec(e)
	words := cmdline.CommandWords(shown)
	x := &submission{batch: batch, shown: shown, command: strings.Join(words, " "), passed: spec.PassedBy(shown)}
	x.settings = sync.OnceValues(func() ([]fsm.Param, []string) {
		flat, _ := spec.Flat(shown, 0) // an unparsable config, as in some imports, has none
		settings, options := analysis.WithCommand(flat, words)
		for _, swept := range x.swept(0) {
			settings = slices.DeleteFunc(settings, func(p fsm.Param) bool { return strings.HasPrefix(p.Key+".", swept.Key+".") })
		}
		return settings, options
	})
	if !e.Hidden {
		s.Cache.submissions.Store(e.Batch, x)
	}
	return x
}

// swept returns an experiment's swept values, or nil if it is alone in its batch.
func (x *submission) swept(ordinal int) []fsm.Param {
	if x.batch == nil || x.batch.Count == 1 {
		return nil
	}
	return x.shown.Params(ordinal)
}

// Submitted returns the settings in an experiment's config and command, and the keys among them
// that are command-line options.
func (s *Presenter) Submitted(e *fsm.Experiment) (settings []fsm.Param, options []string) {
	x := s.submission(e)
	settings, options = x.settings()
	return slices.Concat(x.swept(e.Ordinal), settings), options
}
