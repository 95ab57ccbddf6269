package datasets

import (
	"maps"
	"net/http"
	"slices"
	"strconv"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// CheckInputs asks the machines what the state cannot know about a submission's datasets. It
// rejects one whose original has changed, or that was guessed from a path at which a machine has
// other data.
func (s *Handlers) CheckInputs(r *http.Request, asked *fsm.Spec) error {
	for i, in := range asked.Inputs {
		if in.Guessed {
			asked.Inputs[i].Guessed = false
		}
		if in.Kind != fsm.TreeDataset || s.Trees == nil {
			continue
		}
		if !in.Latest { // otherwise a change makes a new version
			s.Trees.Refresh(r.Context(), in.Tree)
			if why := s.View(r).Unavailable(in); !why.IsZero() {
				return api.NewError(http.StatusConflict, why)
			}
		}
		if !in.Guessed {
			continue
		}
		if node := s.hiddenOn(r, in, asked.Device.Node); node != "" {
			return api.NewError(http.StatusConflict, message.New("data.ambiguous", "path", in.Path, "node", nodeName(s.View(r), node),
				"dataset", in.Dataset, "choice", cmdline.ShellWord(in.Dataset.String()+"="+in.Path), "quoted", cmdline.ShellWord(in.Path)))
		}
	}
	return nil
}

// hiddenOn returns a machine on which an input would hide data that the caller may mean, or "".
// That is the requested machine, or else the contacted one for their own dataset and any for
// another's.
func (s *Handlers) hiddenOn(r *http.Request, in fsm.Input, machine string) string {
	user := handler.CallerOf(r).User
	nodes := []string{s.NodeID}
	if n := s.View(r).FindNode(machine); machine != "" && n != nil {
		nodes = []string{n.ID}
	} else if in.Dataset.Owner != user {
		nodes = slices.Sorted(maps.Keys(s.Trees.Online()))
	}
	mustRespond := in.Dataset.Owner != user
	differs := s.Trees.Differs(r.Context(), nodes, user, in)
	for _, node := range nodes {
		if other, responded := differs[node]; other || (!responded && mustRespond) {
			return node
		}
	}
	return ""
}

// affectedRuns describes the unfinished runs of a dataset that have lost their access or their
// version, and with outdated also those that keep an earlier version. It names only IDs and users,
// which private projects do not hide.
func affectedRuns(v fsm.View, d *fsm.Dataset, outdated bool) (list []message.Message) {
	type group struct {
		user, tree string
		version    int
	}
	var groups []group
	runs := map[group][]uint64{}
	for _, use := range v.DatasetUses(d.DatasetName) {
		g := group{use.User, use.Tree, use.Version}
		if runs[g] == nil {
			groups = append(groups, g)
		}
		runs[g] = append(runs[g], use.ID)
	}
	for _, g := range groups {
		switch ids := handler.FormatIDs(runs[g]); {
		case !v.MayUseDataset(g.user, d):
			list = append(list, message.New("data.runs_denied", "user", g.user, "ids", ids))
		case g.tree == d.Current().Tree:
		case len(v.Tree(g.tree).Sources()) == 0:
			list = append(list, message.New("data.runs_stranded", "user", g.user, "ids", ids, "version", g.version, "dataset", d.DatasetName))
		case outdated:
			list = append(list, message.New("data.runs_keep", "user", g.user, "ids", ids, "version", g.version, "dataset", d.DatasetName))
		}
	}
	return list
}

// warnOfRuns adds the effect on unfinished runs to a dataset's completed scan.
func (s *Handlers) warnOfRuns(r *http.Request, scan *api.Scan) {
	d, _ := s.View(r).FindDataset("", scan.Dataset)
	if d == nil {
		return
	}
	for _, old := range d.Versions[:len(d.Versions)-1] {
		if s.View(r).TreeUsers(old.Tree) > 0 { // other machines may have had the same directory
			s.Trees.Refresh(r.Context(), old.Tree)
		}
	}
	v := s.View(r)
	list := affectedRuns(v, d, true)
	var provided []uint64
	for _, use := range v.DatasetUses(d.DatasetName) {
		if scan.Version == 1 && !scan.Unchanged && use.Data != nil && use.Tree == d.Current().Tree {
			provided = append(provided, use.ID)
		}
	}
	if len(provided) > 0 {
		list = append(list, message.New("data.runs_provided", "ids", handler.FormatIDs(provided)))
	}
	scan.Warnings = slices.Clip(scan.Warnings)
	scan.Codes = maps.Clone(scan.Codes) // the machine keeps the scan
	for _, m := range list {
		scan.Warnings = append(scan.Warnings, scan.Codes.Say("warnings."+strconv.Itoa(len(scan.Warnings)), m))
	}
}
