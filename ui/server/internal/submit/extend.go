package submit

import (
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/pick"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/secrets"
)

// Extend adds trials to the search that an experiment belongs to.
func (s *Handlers) Extend(w http.ResponseWriter, r *http.Request, q api.ExtendRequest) error {
	key, err := keyOf(r, q.Key)
	if err != nil {
		return err
	}
	v := s.View(r)
	caller := handler.CallerOf(r)
	e, err := handler.ExperimentOf(v, r)
	if err != nil {
		return err
	}
	if err := handler.MayChange(caller, e); err != nil {
		return err
	}
	if err := handler.MayUse(v, e.Project); err != nil { // the trials get the project's secrets
		return err
	}
	asked := v.Batch(e.Batch).Spec
	if !v.Answered(caller.User, key) { // a repeated request gets its original result
		if err := mayExtend(v, e, &asked); err != nil {
			return err
		}
	}
	out := api.Added{Sweep: &e.Batch, Warnings: append(lowerPriority(v, r, &asked), present.WarnParents(v, &asked)...), Secrets: []api.ReceivedSecret{}}
	if caller.User == e.User {
		out.Secrets = secrets.ForSubmission(v, r, &asked)
	}
	w.Header().Set(api.HeaderKey, key)
	res, err := s.Propose(w, r, fsm.Entry{By: caller.User, At: time.Now(), Key: key, Command: &fsm.ExtendSearch{Sweep: e.Batch, Trials: q.Trials, Priority: asked.Priority}})
	if err != nil {
		return err
	}
	presenter := present.New(s.View(r))
	for _, id := range res.Experiments {
		trial := presenter.View.Experiment(id)
		if trial == nil {
			return api.NewOutcomeUnknown(key, message.New("api.committed_not_applied"))
		}
		out.Experiments = append(out.Experiments, presenter.Experiment(trial))
	}
	w.Header().Set("Location", api.QueuePath(res.Experiments[0], ""))
	return handler.Answer(w, http.StatusCreated, out)
}

// mayExtend makes the checks of an extension that the state machine does not make or cannot
// explain.
func mayExtend(v fsm.View, e *fsm.Experiment, s *fsm.Spec) error {
	if s.Search == nil {
		return api.NewError(http.StatusConflict, message.New("search.no_search", "experiment", e.ID), message.New("search.hint_no_search"))
	}
	for _, f := range s.Files {
		if source := v.Experiment(f.Experiment); source != nil && source.FilesDeleted != nil {
			return pick.Unusable(present.FilesDeleted(source))
		}
	}
	return diskAllows(v, e.User, e.Project)
}

// rerunProblem converts the error of spec.Again to a response. A rerun that fails because it asks
// for more trials of a search gets the command that adds them.
func rerunProblem(b *fsm.Batch, q spec.Request, err error) error {
	bad, ok := errors.AsType[*spec.Error](err)
	if !ok || b.Spec.Search == nil || !slices.ContainsFunc(bad.Problems, func(p spec.Problem) bool {
		return spec.CauseOf(p.Message) == spec.CauseNotSearchable
	}) {
		return handler.SpecProblem(http.StatusBadRequest, err)
	}
	for _, set := range slices.Concat(q.Search, q.Set) {
		key, value, _ := strings.Cut(set, "=")
		n, notNumber := strconv.Atoi(strings.TrimSpace(value))
		if strings.TrimPrefix(strings.TrimSpace(key), "cvlab.search.") != "trials" || notNumber != nil || n < 1 {
			continue
		}
		if n > b.Count { // the new total
			n -= b.Count
		}
		return api.NewError(http.StatusBadRequest, message.New("search.rerun_one_trial", "sweep", b.ID, "trials", b.Count), message.New("search.hint_extend", "sweep", b.ID, "count", n))
	}
	return handler.SpecProblem(http.StatusBadRequest, err)
}
