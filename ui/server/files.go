package server

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// keptNamed is how many of the runs that keep their files an answer names.
const keptNamed = 5

// deleteFiles deletes what runs have written, on all machines; what is known of the runs stays.
func (s *Server) deleteFiles(w http.ResponseWriter, r *http.Request) error {
	var q api.DeleteRequest
	if err := handler.ReadBody(r, &q, false); err != nil {
		return err
	}
	ids, err := s.selected(r, api.BulkRequest{IDs: q.IDs, Select: q.Select})
	if err != nil {
		return err
	}
	view := s.View(r)
	if q.Select != nil { // nobody means by "all of this project" what runs, or has no files any more
		ids = slices.DeleteFunc(ids, func(id uint64) bool { return !view.Experiment(id).HasFiles() })
		if len(ids) == 0 {
			return api.NewError(http.StatusNotFound, message.New("api.no_files_selected"))
		}
	}
	out, users, kept := api.Deleted{Changed: api.Changed{Experiments: []uint64{}}}, view.FileUsers(), []message.Message{}
	for _, id := range ids {
		e := view.Experiment(id)
		why := message.New("state.experiment_not_found", "experiment", id)
		if e != nil {
			why = view.KeepsFiles(e, users)
		}
		if !why.IsZero() {
			if kept = append(kept, why); len(kept) > keptNamed {
				kept = kept[:keptNamed]
			}
			continue
		}
		out.Experiments = append(out.Experiments, id)
		out.Bytes += e.DiskBytes
	}
	said := message.All(kept)
	switch {
	case len(out.Experiments) == 0:
		return api.NewError(http.StatusConflict, said)
	case !q.DryRun:
		res, err := s.Commit(w, r, &fsm.DeleteFiles{Experiments: ids})
		if err != nil {
			return err
		}
		out.Experiments, said = api.NonNil(res.Experiments), res.Message
	}
	out.Message = out.Codes.Say("message", said)
	return handler.Answer(w, http.StatusOK, out)
}

// patchKeep changes the keep time of all projects that have none of their own.
func (s *Server) patchKeep(w http.ResponseWriter, r *http.Request) error {
	var p api.KeepPatch
	if err := handler.ReadBody(r, &p, false); err != nil {
		return err
	}
	keep, err := present.ParseKeep(p.Keep)
	if err != nil {
		return api.NewError(http.StatusUnprocessableEntity, message.Of(err))
	}
	if _, err := s.CommitAndApply(w, r, &fsm.SetKeep{Keep: keep}); err != nil {
		return err
	}
	return handler.Answer(w, http.StatusOK, api.KeepAnswer{Keep: present.KeepWords(s.View(r).DefaultKeep())})
}

// keepOf reads the keep time that a project is to have. Others' files go by it, so only administrators change it where others have runs.
func (s *Server) keepOf(r *http.Request, project string, text *string) (*fsm.Keep, error) {
	if text == nil {
		return nil, nil
	}
	keep, err := present.ParseKeep(*text)
	if err != nil {
		return nil, api.NewError(http.StatusUnprocessableEntity, message.Of(err))
	}
	who := handler.CallerOf(r)
	for e := range s.View(r).Experiments() {
		if e.Project == project && handler.MayChange(who, e) != nil {
			return nil, api.NewError(http.StatusForbidden, message.New("api.keep_for_others", "project", project, "user", e.User), message.New("api.keep_by_tag"))
		}
	}
	return &keep, nil
}

// largestNamed is how many runs are named to somebody whose files take too much.
const largestNamed = 3

// diskAllows refuses a submission of somebody, or to a project, whose files take more than they may. What runs goes on.
func diskAllows(v fsm.View, user, project string) error {
	for _, of := range []fsm.Subject{{User: user}, {Project: project}} {
		limit := v.LimitsOf(of).Disk
		if limit.Most == fsm.Unlimited {
			continue
		}
		used := v.DiskOf(of.User, of.Project)
		if limit.Allows(int64(used)) {
			continue
		}
		var runs []*fsm.Experiment
		for e := range v.Experiments() {
			if e.DiskBytes > 0 && e.HasFiles() && (e.User == of.User || e.Project == of.Project) {
				runs = append(runs, e)
			}
		}
		slices.SortFunc(runs, func(a, b *fsm.Experiment) int {
			return cmp.Or(cmp.Compare(b.DiskBytes, a.DiskBytes), cmp.Compare(a.ID, b.ID))
		})
		var largest, ids []string
		for _, e := range runs[:min(len(runs), largestNamed)] {
			largest, ids = append(largest, fmt.Sprintf("%d (%s)", e.ID, present.SizeWords(e.DiskBytes))), append(ids, strconv.FormatUint(e.ID, 10))
		}
		hint := message.New("api.delete_largest", "runs", largest, "ids", strings.Join(ids, " "))
		if len(ids) == 0 {
			hint = message.New("api.disk_of_running") // nothing that has ended takes any room
		}
		return api.NewError(http.StatusForbidden, message.New("api.disk_limit", "used", present.SizeWords(used), "limit", present.SizeWords(uint64(limit.Most)), "whose", limit.Of.Whose()), hint)
	}
	return nil
}
