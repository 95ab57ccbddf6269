package experiments

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/ui/pick"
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

var (
	saysMissing = regexp.MustCompile(`(?i)no such file|not ?found|not exist|(?:cannot|can't|unable to|could not) (?:find|open)`)
	// namedFile matches a quoted text, a word with an extension, or the subject of a system error.
	namedFile = regexp.MustCompile(`['"‘]([^'"’\s]+)['"’]|([^\s'":]+\.\w+)|([^\s:]+): No such file`)
)

// findOmitted returns the --file option for a file on which an experiment has failed, if a
// run that it has waited for has that result. It lists only what the run's owner may copy. For a
// file that the submission has left behind, it returns the remedy.
func (s *Handlers) findOmitted(r *http.Request, v fsm.View, e *fsm.Experiment) message.Message {
	a := v.Attempt(e.Token)
	if e.Status != fsm.Failed || a == nil || handler.MayChange(handler.CallerOf(r), e) != nil || !saysMissing.MatchString(a.Message.String()) {
		return message.Message{}
	}
	ctx, cancel := context.WithTimeout(r.Context(), 2*time.Second)
	defer cancel()
	asked := v.Spec(e)
	for _, id := range slices.Concat(asked.After, asked.AfterAny, asked.AfterFailure) {
		source := v.Experiment(id)
		files := pick.Listing{}
		if source == nil || v.ResultAttempt(source) == nil || files.Add(ctx, s.Gate.ForJob(e.User), v.ResultAttempt(source), nil) != nil {
			continue
		}
		for _, m := range namedFile.FindAllStringSubmatch(a.Message.String(), -1) {
			name := path.Clean(m[1] + m[2] + m[3])
			if below, found := strings.CutPrefix(name, e.WorkDir+"/"); found && e.WorkDir != "" {
				name = strings.TrimPrefix(below, "code/")
			}
			if found := files.Match(name); len(found) == 1 && fs.ValidPath(name) && !pick.IsPattern(name) {
				choice := cmdline.ShellWord(fmt.Sprintf("%s=%d/%s", name, id, found[0]))
				return message.New("saved.in_predecessor", "name", name, "source", id, "experiment", e.ID, "choice", choice)
			}
		}
	}
	for _, left := range cmp.Or(asked.Terminal, &fsm.Terminal{}).Left {
		if strings.Contains(a.Message.String(), left.Name) {
			_, why := present.WhyLeft(left)
			return why
		}
	}
	return message.Message{}
}
