package submit

import (
	"net/http"

	"github.com/deveronica/cvlab/cluster/search"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// maySearch rejects a search if the cluster has machines with an older binary.
func maySearch(v fsm.View, s *fsm.Spec) error {
	if s.Search == nil || v.Version() >= fsm.VersionOfSearch {
		return nil
	}
	return api.NewError(http.StatusConflict, message.New("search.needs_version", "needed", fsm.VersionOfSearch, "now", v.Version()), message.New("search.hint_upgrade"))
}

// withExamples returns a spec in which the first trials of a search have the values that they would
// get, and the number of experiments that a preview shows.
func withExamples(v fsm.View, s *fsm.Spec) (*fsm.Spec, int) {
	if s.Search == nil {
		return s, min(s.Count(), previewed)
	}
	b := v.NextBatch("", s, s.Count())
	sampler, count := search.NewSampler(v, b), min(search.RandomTrials(s.Search), previewed)
	for i := range count {
		b.Spec.Search = b.Spec.Search.With(i, sampler.Next(i))
	}
	return &b.Spec, count
}
