package present

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/ui/api"
)

func (s *Presenter) restored(r *fsm.Restored) *api.Restored {
	if r == nil {
		return nil
	}
	x := &api.Restored{At: r.At}
	if a := s.View.Attempt(r.Token); a != nil {
		x.Attempt = a.Number
	}
	x.Missing = x.Codes.Say("missing", r.Missing)
	return x
}

// Origin describes with which files a later attempt started. It returns zero if that is not
// recorded.
func (s *Presenter) Origin(a *fsm.Attempt) message.Message {
	r := s.restored(a.Restored)
	switch {
	case !a.Clean.IsZero() && a.Resumed != nil:
		return message.New("resume.started_with_checkpoint", "why", a.Clean)
	case !a.Clean.IsZero():
		return message.New("resume.started_clean", "why", a.Clean)
	case r == nil:
		return message.Message{}
	case !a.Restored.Missing.IsZero():
		return message.New("resume.started_with_some_files", "how", howStarted(a), "attempt", r.Attempt, "missing", a.Restored.Missing)
	}
	origin := message.New("resume.started_with_files", "how", howStarted(a), "attempt", r.Attempt)
	if from := s.View.Attempt(a.Restored.Token); from != nil && from.Experiment != a.Experiment {
		origin = message.New("continue.started_with_files", "how", howStarted(a), "experiment", from.Experiment)
	}
	if a.Restored.Furthest {
		return message.New("resume.started_with_furthest", "origin", origin)
	}
	return origin
}

// howStarted returns "resumed" after proof, and otherwise "restarted".
func howStarted(a *fsm.Attempt) message.Message {
	if a.Verdict == fsm.VerdictResumed {
		return message.New("resume.how_resumed")
	}
	return message.New("resume.how_restarted")
}

// newestStarted returns the newest attempt of an experiment that has started, or nil.
func (s *Presenter) newestStarted(e *fsm.Experiment) *fsm.Attempt {
	a := s.View.Attempt(e.Token)
	for a != nil && a.StartedAt.IsZero() {
		a = s.View.Attempt(a.Previous)
	}
	return a
}

// continues returns nil unless e is a continuation.
func (s *Presenter) continues(e *fsm.Experiment) *api.Continues {
	last := s.View.Continued(e)
	if last == nil {
		return nil
	}
	x := &api.Continues{Experiment: last.Experiment, Attempt: last.Number}
	for a := s.newestStarted(e); a != nil && a.Experiment == e.ID; a = s.View.Predecessor(a) {
		if restartState(a) == api.StartedOver || s.View.Predecessor(a) == nil {
			x.StartedOver = true
		}
	}
	return x
}

// mayHaveSave reports whether an attempt may have started with a checkpoint.
func mayHaveSave(a *fsm.Attempt) bool {
	if a.Takeover != nil {
		return !a.Takeover.At.IsZero()
	}
	return a.Restored == nil || !a.Restored.NoSave
}

// restartState returns api.Restart.State.
func restartState(a *fsm.Attempt) string {
	if a.Takeover != nil && !a.Takeover.Loaded {
		return api.StartedOver
	}
	return cmp.Or(verdict(a.Verdict), api.Restarted)
}

// Restart describes how the newest attempt that has started relates to the earlier ones. It returns
// nil if it is the first, or if nothing was interrupted or left to continue.
func (s *Presenter) Restart(e *fsm.Experiment) *api.Restart {
	if e.Attempts < 2 || e.Hidden {
		return nil
	}
	a := s.newestStarted(e)
	if a == nil || (!a.Clean.IsZero() && a.Resumed == nil) {
		return nil
	}
	earlier := s.View.Predecessor(a)
	x := &api.Restart{State: restartState(a)}
	x.Doubtful = x.State != api.Resumed || len(a.Caveats) > 0
	mayHaveSaved := mayHaveSave(a)
	followsOwn := earlier != nil && earlier.Experiment == e.ID // an original shows its files itself
	if followsOwn && a.Continues() && x.State != api.Resumed && mayHaveSaved {
		furthest := cmp.Or(s.View.Furthest(earlier), earlier)
		x.Fetch = fmt.Sprintf("cvlab get %d --attempt %d", furthest.Experiment, furthest.Number)
	}
	if all := s.View.Ancestors(a); earlier == nil && len(all) > 0 {
		if interrupted := all[0].Class.Infrastructure() && !all[0].Lacks; interrupted || a.Takeover != nil {
			earlier = all[0]
		}
	}
	if earlier == nil {
		return nil
	}
	parts := append([]message.Message{describeRestart(a, earlier)}, a.Caveats...)
	if a.Verdict == fsm.VerdictStartedOver && a.Takeover != nil && a.Takeover.Loaded {
		parts = append(parts, message.New("resume.trained_longer"))
	}
	if e.Results.IsProvisional() {
		parts = append(parts, message.New("resume.result_provisional"))
		x.Doubtful = true
	}
	if e.Results != nil && e.Results.Incomplete {
		parts = append(parts, message.New("metrics.earlier_gone"))
		x.Doubtful = true
	}
	if t := a.Takeover; t != nil && t.Inferred && !t.Loaded && mayHaveSaved {
		furthest := cmp.Or(s.View.Furthest(earlier), earlier)
		parts = append(parts, message.New("resume.left_out", "experiment", furthest.Experiment, "attempt", furthest.Number))
	}
	if x.Fetch != "" {
		parts = append(parts, message.New("resume.fetch_earlier", "command", x.Fetch))
	}
	own := s.View.Spec(e)
	lacksArguments := own.OnResume == "" && !own.NeedsKit()
	if x.State == api.StartedOver && mayHaveSaved && lacksArguments {
		try := tryOnResume(e, cmp.Or(a.Addition, &fsm.Addition{}).Try)
		if earlier.Experiment != e.ID {
			try = message.New("continue.try_again", "experiment", earlier.Experiment, "args", try.Text("args"))
		}
		parts = append(parts, try)
	}
	x.Sentence = x.Codes.Say("sentence", message.All(parts))
	return x
}

// describeRestart reports whether an attempt has continued an earlier one, and how that is known.
func describeRestart(a, earlier *fsm.Attempt) (m message.Message) {
	switch state, t := restartState(a), a.Takeover; {
	case state == api.Resumed:
		return message.New("resume.state_resumed", "evidence", a.Evidence)
	case a.Verdict == fsm.VerdictStartedOver:
		return message.New("resume.state_started_over", "evidence", a.Evidence)
	case t == nil, t.Loaded && t.At.IsZero():
		return message.New("resume.state_restarted", "attempt", earlier.Number)
	case t.Loaded:
		m = message.New("resume.state_continues", "time", utcText(t.At))
	case t.At.IsZero():
		m = message.New("resume.state_started_over", "evidence", message.New("resume.takeover_none"))
	default:
		m = message.New("resume.state_started_over", "evidence", message.New("resume.takeover_ignored", "time", utcText(t.At)))
	}
	if a.Takeover.Inferred {
		return message.New("resume.inferred", "statement", m)
	}
	return m
}

// utcText names its time zone, because the reader's is unknown.
func utcText(t time.Time) string { return t.UTC().Format(time.DateTime + " MST") }

// tryOnResume suggests a value of on_resume, or the usual one if args is empty.
func tryOnResume(e *fsm.Experiment, args string) message.Message {
	return message.New("resume.try_on_resume", "experiment", e.ID, "args", cmdline.ShellWord(cmp.Or(args, fsm.UsualOnResume)))
}

func takeover(t *fsm.Takeover) *api.Takeover {
	if t == nil {
		return nil
	}
	return &api.Takeover{Loaded: t.Loaded, At: api.TimeOrNull(t.At), Inferred: t.Inferred}
}

// Interrupted reports whether an experiment's result comes from the training of several attempts.
// If that is unknown, earlier metrics and inherited files count as a continued training.
func (s *Presenter) Interrupted(e *fsm.Experiment) bool {
	if e.TrainingNumber > 0 {
		return e.Training.Interrupted
	}
	if e.Attempts < 2 || e.Hidden {
		return false
	}
	a := s.newestStarted(e)
	if a == nil || restartState(a) == api.StartedOver {
		return false
	}
	continued := a.Takeover != nil || a.Verdict == fsm.VerdictResumed || a.Resumed != nil
	return continued || (a.Restored != nil && e.Earlier != nil)
}

// Outside returns the places outside the run directory that an attempt has written to, and those
// that it may have.
func (s *Presenter) Outside(a *fsm.Attempt) (known, guessed []string) {
	for rank, part := range a.Parts() {
		left := s.View.LeftOn(a, part.Node)
		if rank == 0 {
			left.Paths = slices.Concat(a.Outside, left.Paths)
		}
		machine := cmp.Or(s.NodeName(part.Node), part.Node) + ":"
		for i, path := range slices.Concat(left.Paths, left.Guessed) {
			switch path = machine + path; {
			case slices.ContainsFunc(known, func(dir string) bool { return subpath.Within(path, dir) }):
			case i < len(left.Paths):
				known = append(known, path)
			default:
				guessed = append(guessed, path)
			}
		}
	}
	return known, guessed
}
