package resume

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// Takeover returns the save from which an attempt has continued, or that it has loaded none. It
// returns nil until rank 0 has taken a step or has exited, and if the hooks cannot tell.
func (f *Facts) Takeover(exited bool) *fsm.Takeover {
	steps := f.steps()
	if len(steps) == 0 && exited { // it may have had nothing left to train
		steps = slices.DeleteFunc(slices.Clone(f.of(kindRestored, false)), func(s Fact) bool { return s.Origin != originOwn })
	}
	if len(steps) == 0 {
		return nil
	}
	first := steps[0]
	if i := slices.IndexFunc(steps, func(s Fact) bool { return s.Origin == originOwn }); i >= 0 {
		digest, _, _ := strings.Cut(steps[i].Source, " ")
		return &fsm.Takeover{Loaded: true, At: unixTime(f.loadedAt(digest))}
	}
	restored := slices.ContainsFunc(steps, f.mayBeRestored)
	// That file may be a newer save whose record was lost.
	fromUnknownFile := slices.ContainsFunc(steps, func(s Fact) bool {
		return s.Origin == originForeign && f.mayBeRestored(s)
	})
	switch {
	case first.Weights && !fromUnknownFile:
		return &fsm.Takeover{Loaded: true, At: unixTime(f.loadedAt(first.Loaded...))}
	case restored, first.Done > 0:
		return nil
	case !f.hadCheckpoint(): // it may save and load in a format that the hooks do not see
		return nil
	}
	var ignored float64
	for _, save := range f.saves {
		if save.Present {
			ignored = max(ignored, save.At)
		}
	}
	return &fsm.Takeover{At: unixTime(ignored)}
}

// loadedAt returns when the newest of some loaded files was saved, or 0 if that is unknown.
func (f *Facts) loadedAt(digests ...string) (at float64) {
	for _, digest := range digests {
		save := f.saveOf(digest)
		if save.At == 0 {
			return 0
		}
		at = max(at, save.At)
	}
	return at
}

// unixTime returns the zero time for 0, and for a value that no clock has reported.
func unixTime(seconds float64) time.Time {
	const year5000 = 95e9
	if seconds <= 0 || seconds > year5000 {
		return time.Time{}
	}
	return time.UnixMicro(int64(math.Round(seconds * 1e6))).UTC()
}
