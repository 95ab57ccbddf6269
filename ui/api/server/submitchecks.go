package server

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/handler"
	"github.com/deveronica/cvlab/ui/api/output"
	"github.com/deveronica/cvlab/ui/api/present"
)

// askAbove is how many experiments of one submission are worth a question.
const askAbove = 50

// question refuses what a person should be asked about first, if the client can ask.
func question(v fsm.View, r *http.Request, made *spec.Result) error {
	ask := r.Header.Get(api.HeaderAsk)
	if ask == "" {
		return nil
	}
	if m := mistaken(v, made); m != nil {
		return api.NewError(api.StatusAsk, m.Codes.Of("message", m.Message), m.Codes.Of("hint", m.Hint))
	}
	if ask == api.AskAll && made.Count > askAbove {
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
func maySubmit(v fsm.View, r *http.Request, s *fsm.Spec) error {
	for _, f := range s.Files {
		if v.Experiment(f.Experiment) == nil {
			return api.NewError(http.StatusNotFound, message.New("api.earlier_run_not_found", "experiment", f.Experiment, "name", f.Name))
		}
		e, err := handler.Readable(v, f.Experiment)
		if err != nil {
			return err
		}
		// config.yaml has the secrets of its submission in it.
		if handler.MayChange(handler.CallerOf(r), e) != nil && (credential.IsFile(f.Path) || f.Path == "config.yaml" && len(spec.Secrets(v.Spec(e))) > 0) {
			return api.NewError(http.StatusForbidden, message.New("api.file_private", "file", f.Path, "user", e.User))
		}
	}
	return handler.MayUse(v, s.ProjectName())
}

// earlier checks the files of earlier runs that a submission names. One that has not ended yet is waited for; of one that has, the file must be
// there. What cannot be asked just now is left to the start.
func (s *Server) earlier(r *http.Request, made *spec.Result) error {
	ctx, v := r.Context(), s.View(r)
	if err := maySubmit(v, r, &made.Spec); err != nil {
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
		if !s.mayHave(ctx, v, f) {
			return api.NewError(http.StatusUnprocessableEntity, message.New("api.earlier_file_not_found", "experiment", f.Experiment, "path", f.Path),
				message.New("api.list_earlier_files", "experiment", f.Experiment))
		}
	}
	return nil
}

// mayHave says whether an attempt of a run has a file, or a directory, of that name, or whether nobody can tell.
func (s *Server) mayHave(ctx context.Context, v fsm.View, f fsm.EarlierFile) bool {
	for a := range v.Attempts(f.Experiment) {
		file, err := s.o.Runs.Open(ctx, runs.Of(a), f.Path)
		if err == nil {
			return file.Close() == nil || true
		}
		if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, runs.ErrNotRegular) {
			return true
		}
		page, err := s.o.Runs.List(ctx, runs.Of(a), "", output.MaxFiles)
		if err != nil || page.Next != "" || slices.ContainsFunc(page.Files, func(x runs.File) bool { return strings.HasPrefix(x.Path, f.Path+"/") }) {
			return true
		}
	}
	return false
}
