package experiments

import (
	"net/http"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/analysis"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// keptNamed is the maximum number of runs that a response lists as keeping their files.
const keptNamed = 5

// DeleteFiles deletes the files of runs on all machines. The runs' records remain.
func (s *Handlers) DeleteFiles(w http.ResponseWriter, r *http.Request, q api.DeleteRequest) error {
	ids, err := s.selected(r, api.BulkRequest{IDs: q.IDs, Select: q.Select})
	if err != nil {
		return err
	}
	view := s.View(r)
	if q.Select != nil { // a selection skips active runs and runs without files
		ids = slices.DeleteFunc(ids, func(id uint64) bool { return !view.Experiment(id).HasFiles() })
		if len(ids) == 0 {
			return api.NewError(http.StatusNotFound, message.New("api.no_files_selected"))
		}
	}
	out := api.Deleted{Experiments: []uint64{}}
	users := view.FileUsers(ids...)
	kept := []message.Message{}
	for _, id := range ids {
		e := view.Experiment(id)
		why := message.New("state.experiment_not_found", "experiment", id)
		if e != nil {
			why = view.KeepsFiles(e, users)
		}
		if !why.IsZero() {
			kept = append(kept, why)
			if len(kept) > keptNamed {
				kept = kept[:keptNamed]
			}
			continue
		}
		out.Experiments = append(out.Experiments, id)
	}
	out.Keep, out.Best = keptAmong(view, out.Experiments)
	if q.SpareKept {
		spared := func(id uint64) bool { return slices.Contains(out.Keep, id) || slices.Contains(out.Best, id) }
		ids, out.Experiments = slices.DeleteFunc(ids, spared), slices.DeleteFunc(out.Experiments, spared)
		if len(ids) == 0 {
			kept = append(kept, message.New("storage.all_spared"))
		}
	}
	freed := view.Freed(out.Experiments)
	out.Bytes = freed.Total()
	out.CodeBytes = freed.Code
	out.EnvironmentBytes = freed.Environments
	said := message.All(kept)
	switch {
	case len(out.Experiments) == 0:
		return api.NewError(http.StatusConflict, said)
	case !q.DryRun:
		res, err := s.Commit(w, r, &fsm.DeleteFiles{Experiments: ids})
		if err != nil {
			return err
		}
		out.Experiments = api.NonNil(res.Experiments)
		said = res.Message
	}
	if warnings := neededByRetries(view, out.Experiments); len(warnings) > 0 {
		said = message.All(slices.DeleteFunc(append(warnings, said), message.Message.IsZero))
	}
	out.Message = out.Codes.Say("message", said)
	return handler.Answer(w, http.StatusOK, out)
}

// neededByRetries names some unsuccessful runs that use files of the runs to be deleted.
func neededByRetries(v fsm.View, ids []uint64) (warnings []message.Message) {
	for e := range v.Experiments() {
		if e.Hidden || e.FilesDeleted != nil || (e.Status != fsm.Failed && e.Status != fsm.Cancelled) {
			continue
		}
		files := v.Spec(e).Files
		i := slices.IndexFunc(files, func(f fsm.EarlierFile) bool { return slices.Contains(ids, f.Experiment) })
		if i >= 0 && len(warnings) < keptNamed && !slices.Contains(ids, e.ID) {
			warnings = append(warnings, message.New("storage.needed_by_retry", "by", e.ID, "status", message.Word(e.Status), "experiment", files[i].Experiment))
		}
	}
	return warnings
}

// keptAmong returns those of some runs that are tagged keep, and those that are the best of their
// project: by its goal, or by the guess that its table shows.
func keptAmong(v fsm.View, ids []uint64) (keep, best []uint64) {
	candidates := map[fsm.Scope][]*fsm.Experiment{}
	for _, id := range ids {
		e := v.Experiment(id)
		candidates[fsm.Scope{Project: e.Project}] = nil
		candidates[v.ScopeOf(e)] = nil
	}
	for e := range v.Experiments() {
		for _, scope := range slices.Compact([]fsm.Scope{{Project: e.Project}, v.ScopeOf(e)}) {
			if list, selected := candidates[scope]; selected && e.HasFiles() && !e.Hidden {
				candidates[scope] = append(list, e)
			}
		}
	}
	isBest := map[uint64]bool{}
	rankings := analysis.ProjectRankings(v)
	for scope, list := range candidates {
		if e, _ := analysis.Best(list, rankings.In(scope)); e != nil {
			isBest[e.ID] = true
			isBest[v.BestRun(scope)] = true // retention disregards imported runs
		}
	}
	for _, id := range ids {
		if slices.Contains(v.Experiment(id).Tags, fsm.KeepTag) {
			keep = append(keep, id)
		}
		if isBest[id] {
			best = append(best, id)
		}
	}
	return keep, best
}
