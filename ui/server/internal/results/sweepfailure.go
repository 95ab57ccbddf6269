package results

import (
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
)

// failureOf returns the error with which most of a sweep's failed experiments have ended, or nil
// unless at least two share one.
func failureOf(presenter *present.Presenter, members []*fsm.Experiment) *api.SweepFailure {
	groups := map[string][]*fsm.Attempt{}
	keys := map[message.Message]string{}
	var most []*fsm.Attempt
	var halted *fsm.Experiment
	for _, e := range members {
		if e.Halted {
			halted = e
		}
		// Those that wait for a retry count too, since their failures may have halted the sweep.
		failed := e.Status == fsm.Failed || (e.Class == fsm.ClassUserError && (e.Status == fsm.Pending || e.Status == fsm.Held))
		if !failed {
			continue
		}
		if a := presenter.View.Attempt(e.Token); a != nil && !a.Message.IsZero() {
			key, known := keys[a.Message]
			if !known {
				key = fsm.ErrorKey(a.Message)
				keys[a.Message] = key
			}
			groups[key] = append(groups[key], a)
			if len(groups[key]) > len(most) {
				most = groups[key]
			}
		}
	}
	if len(most) < 2 {
		return nil
	}
	f := &api.SweepFailure{Experiment: most[0].Experiment, Count: len(most)}
	f.Error = f.Codes.Say("error", most[0].Message)
	for _, a := range most {
		f.Nodes = append(f.Nodes, presenter.NodeName(a.Blamed().Node))
	}
	slices.Sort(f.Nodes)
	f.Nodes = slices.Compact(f.Nodes)
	if halted != nil {
		f.HeldUntil = &halted.NotBefore
	}
	return f
}
