package submit

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/spec/kitinfo"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/pick"
	"github.com/deveronica/cvlab/ui/runaccess"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// errNeedsOriginal is the response to a request that sets Continue, but repeats no experiment.
func errNeedsOriginal() error {
	return api.NewError(http.StatusBadRequest, message.New("continue.needs_original"))
}

// mayContinue rejects a request to continue e that no change of its options can repair.
func mayContinue(v fsm.View, r *http.Request, e *fsm.Experiment) error {
	user := handler.CallerOf(r).User
	switch why := v.CannotContinue(user, e); {
	case e.User != user:
		return api.NewError(http.StatusForbidden, why)
	case !why.IsZero():
		return api.NewError(http.StatusConflict, why)
	}
	return nil
}

// continueRun makes a complete spec continue e, unless it is known that its program would train
// from the beginning. It returns warnings.
func (s *Handlers) continueRun(r *http.Request, e *fsm.Experiment, made *spec.Result) ([]api.Problem, error) {
	v := s.View(r)
	if err := mayContinue(v, r, e); err != nil {
		return nil, err
	}
	s.prepareResume(r, &made.Spec) // for its on_resume and fingerprint
	ancestors := v.Ancestors(&fsm.Attempt{Experiment: e.ID, Number: e.Attempts + 1})
	why := cannotResume(v, e, made)
	if why.IsZero() && needsCheckpoint(&made.Spec) && !mayHaveCheckpoint(r.Context(), s.Gate.ForJob(e.User), v, ancestors) {
		why = message.New("continue.no_checkpoint", "experiment", e.ID)
	}
	if !why.IsZero() {
		return nil, api.NewError(http.StatusUnprocessableEntity, why)
	}
	made.Spec.Continues = e.Token
	warnings := stayWithOutput(v, e, &made.Spec)
	if usesUltralytics(v, e) && mayChangeSettings(v.Spec(e), &made.Spec) {
		warnings = append(warnings, api.NewProblem("", message.New("continue.ultralytics_settings")))
	}
	return warnings, nil
}

// cannotResume returns why the options or the program of made rule out continuing e, or zero.
func cannotResume(v fsm.View, e *fsm.Experiment, made *spec.Result) message.Message {
	isPrivate := v.For("").HidesProject(e.Project)
	isImported := e.Origin != "" || e.ImportedAttempt > 0 // without the facts of the Python hooks
	switch record := startedOver(v, e, &made.Spec); {
	case made.Spec.Interactive:
		return message.New("continue.interactive", "experiment", e.ID)
	case isPrivate && made.Spec.ProjectName() != e.Project:
		return message.New("continue.private", "experiment", e.ID, "project", e.Project)
	case made.Spec.Resume == fsm.ResumeClean:
		return message.New("continue.clean", "experiment", e.ID)
	case len(made.Restarting) > 0:
		return message.New("continue.agent_restarts", "agent", made.Restarting[0], "resuming", kitinfo.ResumingAgents())
	case e.CheckpointsDeleted != nil && made.Spec.OnResume == v.Spec(e).OnResume:
		return message.New("continue.checkpoints_deleted", "experiment", e.ID, "args", cmdline.ShellWord(fsm.UsualOnResume))
	case isImported && made.Spec.OnResume == "" && !made.Spec.NeedsKit():
		return message.New("continue.imported", "experiment", e.ID, "args", cmdline.ShellWord(fsm.UsualOnResume))
	case e.Status == fsm.Completed && usesUltralytics(v, e) && made.Spec.OnResume == "":
		return message.New("continue.ultralytics_finished", "experiment", e.ID)
	case record != nil:
		return message.New("continue.starts_over", "seen", record.Experiment, "experiment", e.ID, "args", cmdline.ShellWord(fsm.UsualOnResume))
	}
	return message.Message{}
}

// usesUltralytics reports whether an attempt of e, or of a run that it continues, has used it.
func usesUltralytics(v fsm.View, e *fsm.Experiment) bool {
	for a := range v.Lineage(e.ID) {
		if a.Framework == fsm.Ultralytics {
			return true
		}
	}
	return false
}

// mayChangeSettings reports whether a run differs from the original where settings can be written.
func mayChangeSettings(original, s *fsm.Spec) bool {
	hasSameCommand := slices.Equal(original.Command, s.Command) && original.Shell == s.Shell
	return !hasSameCommand || original.Config != s.Config || original.Code != s.Code
}

// startedOver returns the record which says that the program of s starts over, or nil. A new option
// in the command changes the key, so that of e counts too if the rest is the same.
func startedOver(v fsm.View, e *fsm.Experiment, s *fsm.Spec) *fsm.ResumeRecord {
	keys := []string{v.NextBatch(e.User, s, 1).ResumeKey}
	old := v.Batch(e.Batch).For(e)
	hasSameCommand := slices.Equal(old.Spec.Command, s.Command) && old.Spec.Shell == s.Shell
	if hasSameCommand && old.Spec.Code == s.Code && old.Spec.OnResume == s.OnResume {
		keys = append(keys, old.ResumeKey)
	}
	for _, key := range keys {
		if record := v.ResumeRecord(e.User, key); record != nil && record.Verdict == fsm.VerdictStartedOver {
			return record
		}
	}
	return nil
}

// needsCheckpoint reports whether a program can only resume from a file that cvlab would recognize.
// Names are only a guess, which an on_resume without a placeholder overrides.
func needsCheckpoint(s *fsm.Spec) bool {
	findsItself := s.OnResume != "" && !spec.CheckpointPlaceholder().MatchString(s.OnResume)
	return !findsItself && len(spec.Outputs(s)) == 0
}

// mayHaveCheckpoint reports false only if all attempts could be listed, and none has saved
// anything.
func mayHaveCheckpoint(ctx context.Context, files runaccess.Files, v fsm.View, attempts []*fsm.Attempt) bool {
	isSave := func(f runs.File) bool { return !runs.Bookkeeping(f.Path) && saves.MayHoldProgress(f.Path) }
	for _, a := range attempts {
		if a.SavesElsewhere() || len(v.Checkpoints(a.Experiment)) > 0 {
			return true
		}
		if a.FilesDeleted {
			continue
		}
		found := pick.Listing{}
		if err := found.Add(ctx, files, a, isSave); err != nil || len(found) > 0 {
			return true
		}
	}
	return false
}

// stayWithOutput pins s to the machine on which e has saved outside its run directory, if any, and
// returns a warning about that.
func stayWithOutput(v fsm.View, e *fsm.Experiment, s *fsm.Spec) []api.Problem {
	holder := v.OutputHolder(e)
	if holder == nil {
		return nil
	}
	n := v.Node(holder.Node)
	if n == nil || n.Removed {
		return nil
	}
	if s.Device.Node == "" && s.Device.Nodes <= 1 {
		s.Device.Node = n.Name
	}
	if s.Device.Node != n.Name {
		return []api.Problem{api.NewProblem("", message.New("continue.outside_elsewhere", "experiment", e.ID, "node", n.Name))}
	}
	return []api.Problem{api.NewProblem("", message.New("continue.outside", "experiment", e.ID, "node", n.Name))}
}

// warnRerun warns if a rerun is unlikely to do what its options suggest.
func warnRerun(e *fsm.Experiment, old *fsm.Spec, q api.RerunRequest) []api.Problem {
	isUnchanged := len(q.Set)+len(q.Command)+len(q.Env) == 0 && q.Code == ""
	switch {
	case q.Continue && isUnchanged && e.Status == fsm.Completed:
		return []api.Problem{api.NewProblem("", message.New("continue.unchanged", "experiment", e.ID))}
	case !q.Continue && q.Resume == fsm.ResumeInPlace && old.Resume != fsm.ResumeClean:
		command := fmt.Sprintf("cvlab rerun %d --continue", e.ID)
		for _, set := range q.Set {
			command += " --set " + cmdline.ShellWord(set)
		}
		return []api.Problem{api.NewProblem("", message.New("continue.starts_anew", "experiment", e.ID, "command", command))}
	}
	return nil
}
