package live

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
)

// alerts holds the problems of running attempts, derived from the machines' reports or their
// absence.
type alerts struct {
	frozen   map[fsm.Token]api.Frozen
	silent   map[string]string          // names of unreachable machines, by ID
	wrongGPU map[uint64]message.Message // for runs on another's GPU, and for that GPU's owner
	// crowded is for the runs on a GPU, by its UUID, that a process outside the queue uses too.
	crowded map[string]message.Message
}

func (s *Status) alerts(ctx context.Context) alerts {
	x := alerts{map[fsm.Token]api.Frozen{}, map[string]string{}, map[uint64]message.Message{}, map[string]message.Message{}}
	for _, d := range s.RecentDevices(ctx) {
		for _, f := range d.Frozen {
			x.frozen[f.Token] = f
		}
		if silent(d) {
			x.silent[d.ID] = d.Name
		}
		for _, g := range d.GPUs {
			if i := slices.IndexFunc(g.Processes, api.GPUProcess.Outside); i >= 0 {
				user := any(g.Processes[i].User)
				if user == "" {
					user = message.New("plan.somebody")
				}
				x.crowded[g.UUID] = message.New("outside.beside", "user", user, "pid", g.Processes[i].PID, "gpu", g.Index, "node", d.Name)
			}
		}
		for _, a := range d.Astray {
			x.wrongGPU[a.Experiment] = a.Message()
			if a.Holder != 0 {
				x.wrongGPU[a.Holder] = a.Message()
			}
		}
	}
	return x
}

// silent reports whether a machine has stopped reporting.
func silent(d api.Device) bool {
	return d.LastHeard != nil && (d.State == "stale" || d.State == "lost")
}

// Silence returns the time since a machine's last report. It returns 0 if the machine still
// reports, or was never heard.
func (s *Status) Silence(ctx context.Context, node string) time.Duration {
	devices, _ := s.Devices(ctx)
	for _, d := range devices {
		if d.ID == node && silent(d) {
			return time.Duration(*d.LastHeard * float64(time.Second))
		}
	}
	return 0
}

// alert is a problem of an open attempt. The zero value is none.
type alert struct {
	why       message.Message
	condition api.Condition
	frozen    *time.Time // since when the attempt is frozen, or nil
}

func newAlert(t api.ConditionType, severity api.Severity, why message.Message, frozen *time.Time) alert {
	if why.IsZero() {
		return alert{}
	}
	return alert{why, api.NewCondition(t, severity, why, message.Message{}), frozen}
}

// of reports whether an open attempt is frozen, is unreachable, or shares a GPU by mistake.
func (x alerts) of(a *fsm.Attempt) alert {
	if f, is := x.frozen[a.Token]; is {
		t := api.ConditionFrozen
		if f.Presumed {
			t = api.ConditionUnreachable
		}
		return newAlert(t, api.SeverityError, present.FrozenMessage(f, time.Now()), &f.Since)
	}
	if why := present.Unheard(a, x.silent); !why.IsZero() {
		return newAlert(api.ConditionUnreachable, api.SeverityError, why, nil)
	}
	why := x.wrongGPU[a.Experiment]
	for _, p := range a.Parts() {
		for _, uuid := range p.GPUs {
			why = cmp.Or(why, x.crowded[uuid])
		}
	}
	return newAlert(api.ConditionSharedGPU, api.SeverityWarning, why, nil)
}

// FillRunning adds progress, alerts and the conditions that follow from them to the running
// experiments in shown. A hidden one gets no progress.
func (s *Status) FillRunning(ctx context.Context, view fsm.View, shown []api.Experiment) {
	if !slices.ContainsFunc(shown, func(x api.Experiment) bool { return x.Status == fsm.Running }) {
		return
	}
	progress := s.progress(ctx, shown)
	alerts := s.alerts(ctx)
	presenter := present.New(view)
	for i := range shown {
		x := &shown[i]
		if x.Status != fsm.Running {
			continue
		}
		e := view.Experiment(x.ID)
		if e == nil {
			continue
		}
		var live present.Live
		if p, known := progress[x.ID]; known && !x.Hidden {
			live.Progress = p
			onlyLoaderWait := p.LoaderWait != nil && p.Epoch == 0 && p.Fraction == 0
			if !onlyLoaderWait {
				p.LoaderWait = nil
				x.Progress = &p
			}
		}
		if a := view.Attempt(e.Token); a != nil {
			found := alerts.of(a)
			live.Alert = found.condition
			x.FrozenSince = found.frozen
			x.Reason = x.Codes.Say("reason", found.why)
		}
		presenter.SetConditions(x, e, live)
	}
}

// Sentence describes the state of an experiment that is neither pending nor held.
func (s *Status) Sentence(ctx context.Context, presenter *present.Presenter, e *fsm.Experiment) message.Message {
	a := presenter.View.Attempt(e.Token)
	switch {
	case a == nil && !e.Message.IsZero():
		return present.Because(present.StatusMessage(e.Status), e.Message)
	case a == nil:
		return present.StatusMessage(e.Status)
	case !a.Open():
		return presenter.Outcome(a)
	}
	if found := s.alerts(ctx).of(a); !found.why.IsZero() {
		return present.Standing(presenter.Outcome(a), found.why, found.frozen != nil)
	}
	if a.State == fsm.AttemptAssigned {
		if why := s.machines.Reasons(ctx, []uint64{e.ID})[e.ID]; present.IsStalled(why) {
			return present.Standing(presenter.Outcome(a), why, false)
		}
	}
	if r := presenter.Restart(e); r != nil && r.Doubtful && (a.Verdict != "" || a.Continues()) {
		parts := []message.Message{presenter.Outcome(a), presenter.Origin(a), r.Codes.Of("sentence", r.Sentence)}
		return message.All(slices.DeleteFunc(parts, message.Message.IsZero))
	}
	if origin := presenter.Origin(a); !origin.IsZero() {
		return message.All([]message.Message{presenter.Outcome(a), origin})
	}
	if !a.Anew.IsZero() {
		return message.New("api.attempt_anew", "state", presenter.Outcome(a), "why", a.Anew)
	}
	return presenter.Outcome(a)
}
