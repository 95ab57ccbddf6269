package submit

import (
	"net/http"
	"path"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/spec/kitinfo"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// prepareResume completes the options of a submission that concern its later attempts, and returns
// warnings about them.
func (s *Handlers) prepareResume(r *http.Request, made *fsm.Spec) (warnings []api.Problem) {
	v := s.View(r)
	user := handler.CallerOf(r).User
	made.Fingerprint = ""
	if made.OnResume == "" && !made.NeedsKit() && !made.Interactive {
		made.OnResume = v.Defaults(made.ProjectName(), user).OnResume
	}
	if made.OnResume == fsm.OnResumeAuto {
		made.OnResume = ""
	}
	if made.Interactive {
		return nil
	}
	files := map[string]string{}
	if made.Code != "" {
		code, err := s.Code.Store.Snapshot(r.Context(), made.Code)
		if err != nil { // its machines may be offline, and the run then waits for them
			code = &api.CodeSnapshot{}
		}
		for _, f := range code.Files {
			files[f.Path] = f.SHA256
		}
	}
	made.Fingerprint = spec.Fingerprint(made, files)
	for _, name := range spec.Outputs(made) {
		if !localdata.Shared(strings.Replace(name, "~", "/home/"+user, 1)) && len(warnings) < fsm.MaxOutside {
			warnings = append(warnings, api.NewProblem("", message.New("resume.outside", "path", name), message.New("resume.hint_outside", "path", cmdline.ShellWord(path.Base(name)))))
		}
	}
	return append(warnings, warnPauses(v, user, made)...)
}

// warnPauses warns if a submission is declared resumable but will never be paused.
func warnPauses(v fsm.View, user string, s *fsm.Spec) []api.Problem {
	if s.Resumable == nil || !*s.Resumable {
		return nil
	}
	b := v.NextBatch(user, s, 1)
	r := v.ResumableIn(&fsm.Experiment{ID: b.ID, Batch: b.ID, User: user}, b)
	record := v.ResumeRecord(user, b.ResumeKey)
	switch {
	case r == fsm.ResumableStartedOver && record != nil:
		return []api.Problem{api.NewProblem("resumable", message.New("api.not_resumable", "reason", r.Message()), message.New("api.clear_resume_record", "experiment", record.Experiment))}
	case !r.OK():
		return []api.Problem{api.NewProblem("resumable", message.New("api.not_resumable", "reason", r.Message()))}
	case !v.Scheduling().TimeSlicing:
		return []api.Problem{api.NewProblem("resumable", message.New("api.slicing_off"), message.New("api.enable_slicing"))}
	}
	return nil
}

// warnRestarting warns about the agents of a config that do not resume.
func warnRestarting(made *spec.Result) (warnings []api.Problem) {
	for _, agent := range made.Restarting {
		warnings = append(warnings, api.NewProblem("agent", message.New("kit.restarts", "agent", agent, "resuming", kitinfo.ResumingAgents())))
	}
	return warnings
}
