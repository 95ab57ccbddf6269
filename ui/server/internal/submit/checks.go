package submit

import (
	"net/http"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/analysis/search"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/output"
)

// askAboutMistakes rejects a submission that cannot start, if the client can prompt for a
// confirmation.
func askAboutMistakes(v fsm.View, r *http.Request, made *spec.Result) error {
	if r.Header.Get(api.HeaderAsk) == "" {
		return nil
	}
	if m := mistaken(v, made); m != nil {
		return api.NewError(api.StatusAsk, m.Codes.Of("message", m.Message), m.Codes.Of("hint", m.Hint))
	}
	return nil
}

// mistaken returns the reason that no experiment of a submission can ever start, or nil. A single
// experiment is harmless and only gets warnings, unless it is clearly another tool's config.
// Configs for a machine's own --kit-command or for shipped code cannot be checked here.
func mistaken(v fsm.View, made *spec.Result) *api.Problem {
	isHarmless := made.Count == 1 && spec.CauseOf(made.Mistake.Message) == spec.CauseNothingToRun
	if made.Mistake.Message.IsZero() || made.Spec.Code != "" || isHarmless {
		return nil
	}
	for n := range v.Nodes() {
		if n.Kit && n.KitCode == "" {
			return nil
		}
	}
	var p api.Problem
	why := made.Mistake.Message
	if made.Count > 1 {
		why = message.New("api.none_can_start", "count", made.Count, "reason", why)
	}
	p.Message = p.Codes.Say("message", why)
	p.Hint = p.Codes.Say("hint", made.Mistake.Hint)
	return &p
}

// sameKitEverywhere reports whether a name that one machine's kit lacks is missing on all machines.
// Kits outside git cannot be compared, so several of them count as the same only if assume is set.
func sameKitEverywhere(v fsm.View, assume bool) bool {
	var codes []string
	for n := range v.Nodes() {
		if n.Kit {
			codes = append(codes, n.KitCode)
		}
	}
	return len(codes) <= 1 || ((assume || codes[0] != "") && len(slices.Compact(codes)) == 1)
}

// maySubmit rejects a submission if the caller may not read its project or the files that it takes
// from earlier runs. The worker checks the files again when it copies them.
func (s *Handlers) maySubmit(v fsm.View, r *http.Request, submitted *fsm.Spec) error {
	user := handler.CallerOf(r).User
	for _, f := range submitted.Files {
		if v.Experiment(f.Experiment) == nil {
			return api.NewError(http.StatusNotFound, message.New("api.earlier_run_not_found", "experiment", f.Experiment, "name", f.Name))
		}
		if err := s.mayTake(v, user, f); err != nil {
			return err
		}
	}
	return handler.MayUse(v, submitted.ProjectName())
}

// mayTake returns an error if a user's run may not get a file of an earlier run.
func (s *Handlers) mayTake(v fsm.View, user string, f fsm.EarlierFile) error {
	e, err := handler.Readable(v, f.Experiment)
	if err != nil || f.BestCheckpoint || f.LastCheckpoint { // those have no path yet
		return err
	}
	if refusal := output.Refusal(s.Gate.ForJob(user).Check(e.ID, f.Path)); refusal != nil {
		return refusal
	}
	// A config with masked keys would be useless.
	if e.User != user && f.Path == "config.yaml" && len(spec.Secrets(v.Spec(e))) > 0 {
		return api.NewError(http.StatusForbidden, message.New("api.file_private", "file", f.Path, "user", e.User))
	}
	return nil
}

// withExamples returns a spec in which the first trials of a search have the values that they would
// get, and the number of experiments that a preview shows.
func withExamples(v fsm.View, s *fsm.Spec) (*fsm.Spec, int) {
	if s.Search == nil {
		return s, min(s.Count(), maxPreviewed)
	}
	b := v.NextBatch("", s, s.Count())
	sampler := search.NewSampler(v, b)
	count := min(search.RandomTrials(s.Search), maxPreviewed)
	for i := range count {
		b.Spec.Search = b.Spec.Search.With(i, sampler.Next(i))
	}
	return &b.Spec, count
}
