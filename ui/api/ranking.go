package api

import (
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// NewRanking converts a ranking of the state. It returns nil if r has no metric.
func NewRanking(r fsm.Ranking) *Ranking {
	if r.Metric == "" {
		return nil
	}
	return &Ranking{Metric: r.Metric, Goal: string(r.Goal), Guessed: r.Guessed, Fallback: r.Fallback, Skipped: r.Skipped}
}

// Caveats returns the reasons to doubt a guessed ranking, if there are any. r may be nil.
func (r *Ranking) Caveats() []message.Message {
	var list []message.Message
	if r != nil && r.Fallback {
		list = append(list, message.New("ranking.fallback", "metric", r.Metric))
	}
	if r != nil && r.Skipped != "" {
		list = append(list, message.New("ranking.skipped", "metric", r.Skipped))
	}
	return list
}
