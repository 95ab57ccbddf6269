package experiments

import (
	"net/http"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// findMissing says where the path is on which an experiment has failed, and how to continue with
// it. It returns the zero message if it is nowhere. Only those who may retry the run learn of its
// owner's files.
func (s *Handlers) findMissing(r *http.Request, p *present.Presenter, e *fsm.Experiment) message.Message {
	v := p.View
	a := v.Attempt(e.Token)
	if e.Status != fsm.Failed || a == nil || a.Missing == "" || handler.MayChange(handler.CallerOf(r), e) != nil {
		return message.Message{}
	}
	failed := a.Blamed().Node
	// A machine that has the dataset at its own path has just shown that the file is not in it.
	if d := v.Unrequested(e, a.Missing); d != nil && d.Node != failed {
		choice := cmdline.ShellWord(spec.FormatDataset(fsm.Input{Dataset: d.DatasetName, Path: d.Path}))
		return message.New("data.missing_in_dataset", "path", a.Missing, "dataset", d.DatasetName, "experiment", e.ID, "choice", choice)
	}
	if s.Trees == nil {
		return message.Message{}
	}
	var nodes, names []string
	for n := range v.Nodes() {
		if n.ID != failed && !n.NoExec {
			nodes = append(nodes, n.ID)
		}
	}
	for node, has := range s.Trees.Having(r.Context(), nodes, e.User, a.Missing) {
		if has {
			names = append(names, p.NodeName(node))
		}
	}
	if len(names) == 0 {
		return message.Message{}
	}
	slices.Sort(names)
	return message.New("data.missing_on_machine", "path", a.Missing, "nodes", names, "failed", p.NodeName(failed), "experiment", e.ID, "node", names[0])
}
