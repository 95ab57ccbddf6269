package results

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/ui/analysis"
	"github.com/deveronica/cvlab/ui/present"
)

// maxCachedSubmissions limits the size of a settingsCache, which is cleared when it is full.
const maxCachedSubmissions = 20_000

// settingsCache caches the settings shared by the experiments of a submission. Parsing thousands of
// configs takes seconds, and a project's page requests them again for each new result. The cached
// settings contain no secrets, so any user may see them.
type settingsCache struct {
	mu      sync.Mutex
	entries map[uint64]sharedSettings
}

type sharedSettings struct {
	// submitted distinguishes a submission from one that got the same ID after a restore.
	submitted time.Time
	settings  []fsm.Param
	options   []string
}

// of returns the settings of an experiment that the caller may read, and the keys among them that
// are command-line options.
func (c *settingsCache) of(presenter *present.Presenter, e *fsm.Experiment) ([]fsm.Param, []string) {
	var swept []fsm.Param
	if IsSweep(presenter.View.Batch(e.Batch)) {
		swept = presenter.Spec(e).Params(e.Ordinal)
	}
	c.mu.Lock()
	shared, known := c.entries[e.Batch]
	c.mu.Unlock()
	if !known || !shared.submitted.Equal(e.CreatedAt) {
		shared = readSettings(presenter.Spec(e), e, IsSweep(presenter.View.Batch(e.Batch)))
		c.mu.Lock()
		if c.entries == nil || len(c.entries) >= maxCachedSubmissions {
			c.entries = map[uint64]sharedSettings{}
		}
		c.entries[e.Batch] = shared
		c.mu.Unlock()
	}
	if len(swept) == 0 {
		return shared.settings, shared.options
	}
	return slices.Concat(swept, shared.settings), shared.options
}

// readSettings returns all settings except the swept ones. An unparsable config, as in some
// imported runs, has none.
func readSettings(shown *fsm.Spec, e *fsm.Experiment, sweep bool) sharedSettings {
	flat, err := spec.Flat(shown, e.Ordinal)
	if err != nil {
		flat = nil
	}
	settings, options := analysis.WithCommand(flat, cmdline.CommandWords(shown))
	swept := sweptKeys(shown)
	settings = slices.DeleteFunc(settings, func(p fsm.Param) bool {
		return sweep && slices.ContainsFunc(swept, func(key string) bool { return p.Key == key || strings.HasPrefix(p.Key, key+".") })
	})
	return sharedSettings{submitted: e.CreatedAt, settings: settings, options: options}
}
