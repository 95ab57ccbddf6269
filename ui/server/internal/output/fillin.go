package output

import (
	"context"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
)

// FillIn fills in what the replicated state does not have: why those wait that wait, and how far those are that run.
func (s *Handlers) FillIn(ctx context.Context, v fsm.View, shown []api.Experiment) {
	s.reasons(ctx, v, shown)
	s.progress(ctx, shown)
}

// reasons fills in why the waiting ones wait.
func (s *Handlers) reasons(ctx context.Context, v fsm.View, shown []api.Experiment) {
	var ids []uint64
	for _, x := range shown {
		if x.Status == fsm.Pending && !x.Hidden {
			ids = append(ids, x.ID)
		}
	}
	if len(ids) == 0 {
		return
	}
	why, english := s.Waiting.Reasons(ctx, ids), message.English.ForMany()
	for i := range shown {
		x := &shown[i]
		if x.Status != fsm.Pending || x.Hidden {
			continue
		}
		reason, planned := why[x.ID]
		if !planned {
			reason = present.NotPlanned()
		}
		reason = v.Redact(reason)
		x.Codes.Set("reason", reason)
		x.Reason = english.Text(reason)
	}
}
