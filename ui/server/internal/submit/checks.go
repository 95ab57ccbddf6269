package submit

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/runaccess"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/output"
)

// AskAbove is how many experiments of one submission are worth a question.
const AskAbove = 50

// question refuses what a person should be asked about first, if the client can ask.
func question(v fsm.View, r *http.Request, made *spec.Result) error {
	ask := r.Header.Get(api.HeaderAsk)
	if ask == "" {
		return nil
	}
	if m := mistaken(v, made); m != nil {
		return api.NewError(api.StatusAsk, m.Codes.Of("message", m.Message), m.Codes.Of("hint", m.Hint))
	}
	if ask == api.AskAll && made.Count > AskAbove {
		return api.NewError(api.StatusAsk, message.New("api.many_experiments", "count", made.Count))
	}
	return nil
}

// mistaken says why nothing of a submission can ever start, nil if it may. A single one costs nobody anything, so it is left to its warnings,
// unless it is plainly another tool's config. What a machine's own --kit-command or shipped code takes for a config, nobody here knows.
func mistaken(v fsm.View, made *spec.Result) *api.Problem {
	if made.Mistake.Message.IsZero() || made.Spec.Code != "" || made.Count == 1 && made.Mistake.Message.Code() == "config.nothing_to_run" {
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

// maySubmit refuses a submission to a project, or with files of an earlier run, that the caller may not read.
// The worker checks the files again when it copies them.
func (s *Handlers) maySubmit(v fsm.View, r *http.Request, submitted *fsm.Spec) error {
	user := handler.CallerOf(r).User
	for _, f := range submitted.Files {
		if v.Experiment(f.Experiment) == nil {
			return api.NewError(http.StatusNotFound, message.New("api.earlier_run_not_found", "experiment", f.Experiment, "name", f.Name))
		}
		e, err := handler.Readable(v, f.Experiment)
		if err != nil {
			return err
		}
		if refusal := output.Refusal(s.Gate.ForJob(user).Check(e.ID, f.Path)); refusal != nil {
			return refusal
		}
		// A config with stars in place of its keys would be of no use.
		if e.User != user && f.Path == "config.yaml" && len(spec.Secrets(v.Spec(e))) > 0 {
			return api.NewError(http.StatusForbidden, message.New("api.file_private", "file", f.Path, "user", e.User))
		}
	}
	return handler.MayUse(v, submitted.ProjectName())
}

// earlier checks the files of earlier runs that a submission names. One that has not ended yet is waited for; of one that has, the file must be
// there. What cannot be asked just now is left to the start.
func (s *Handlers) earlier(r *http.Request, made *spec.Result) error {
	ctx, v := r.Context(), s.View(r)
	if err := s.maySubmit(v, r, &made.Spec); err != nil {
		return err
	}
	for _, f := range made.Spec.Files {
		e := v.Experiment(f.Experiment)
		if !e.Status.Ended() {
			if !slices.Contains(slices.Concat(made.Spec.After, made.Spec.AfterAny, made.Spec.AfterFailure), e.ID) {
				made.Spec.After = append(slices.Clone(made.Spec.After), e.ID)
			}
			continue
		}
		if e.FilesDeleted != nil {
			return api.NewError(http.StatusUnprocessableEntity, present.FilesDeleted(e))
		}
		found, refusal := mayHave(ctx, s.Gate.ForJob(handler.CallerOf(r).User), v, f)
		if refusal != nil {
			return refusal
		}
		if !found {
			return api.NewError(http.StatusUnprocessableEntity, message.New("api.earlier_file_not_found", "experiment", f.Experiment, "path", f.Path),
				message.New("api.list_earlier_files", "experiment", f.Experiment))
		}
	}
	return nil
}

// mayHave reports whether an attempt of a run has a file or directory of that name, or nobody can
// tell now. It returns a refusal for a file that the reader may not have.
func mayHave(ctx context.Context, files runaccess.Files, v fsm.View, f fsm.EarlierFile) (found bool, refusal error) {
	for a := range v.Attempts(f.Experiment) {
		file, err := files.Open(ctx, runs.Of(a), f.Path)
		if err == nil {
			_ = file.Close() // it was opened only to see that it can be
			return true, nil
		}
		if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, runs.ErrNotRegular) {
			return true, output.Refusal(err)
		}
		page, err := files.List(ctx, runs.Of(a), "", output.MaxFiles)
		if err != nil || page.Next != "" || slices.ContainsFunc(page.Files, func(x runs.File) bool { return strings.HasPrefix(x.Path, f.Path+"/") }) {
			return true, nil
		}
	}
	return false, nil
}
