package fsm

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm/forecast"
)

// family identifies similar runs: those of a sweep, of a user's program in a project, of a user, or
// of a project.
type family struct {
	Batch   uint64 `json:"batch,omitempty"`
	User    string `json:"user,omitempty"`
	Project string `json:"project,omitempty"`
	Program string `json:"program,omitempty"`
}

func (f family) compare(o family) int {
	if f.Batch != o.Batch {
		return cmp.Compare(f.Batch, o.Batch)
	}
	return cmp.Or(strings.Compare(f.User, o.User), strings.Compare(f.Project, o.Project), strings.Compare(f.Program, o.Program))
}

// family returns the runs that a forecast with this basis uses, or false if the batch has no such
// family. CPU-only work is excluded from the user and project families, since it does not predict
// their training runs.
func (b *Batch) family(basis forecast.Basis) (family, bool) {
	switch basis {
	case forecast.BasisSweep:
		return family{Batch: b.ID}, b.Count > 1
	case forecast.BasisProgram:
		return family{User: b.User, Project: b.Spec.ProjectName(), Program: b.Program}, true
	case forecast.BasisPerson:
		return family{User: b.User}, b.Spec.Device.Kind != DeviceCPU
	}
	return family{Project: b.Spec.ProjectName()}, b.Spec.Device.Kind != DeviceCPU
}

// maxSamples is the number of runs that a family retains. A new run falls between the second
// shortest and the second longest of 19 in 80% of cases.
const maxSamples = 19

// history holds the most recent runs of a family.
type history struct {
	family
	Samples []sample `json:"samples"`
}

type sample struct {
	Ran    Millis `json:"ran"`
	Limit  Millis `json:"limit,omitempty"`
	Memory uint64 `json:"memory,omitempty"` // as in GPULoad.Memory
}

func (h *history) forecastSamples() []forecast.Sample {
	samples := make([]forecast.Sample, len(h.Samples))
	for i, s := range h.Samples {
		samples[i] = forecast.Sample{Ran: s.Ran.duration(), Limit: s.Limit.duration(), Memory: s.Memory}
	}
	return samples
}

// longestRun bounds run times and time limits, so that their sums cannot overflow.
const longestRun = 365 * 24 * time.Hour

// addSample records a run that completed or reached its time limit. A crash is no indication of how
// long the work takes.
func (t *tx) addSample(e *Experiment, a *Attempt) {
	b := t.view().Batch(e.Batch)
	if (a.Class != ClassCompleted && a.Class != ClassTimeLimit) || b.Spec.Interactive {
		return
	}
	s := sample{Ran: toMillis(t.view().worked(a)), Limit: toMillis(time.Duration(b.For(e).Spec.TimeLimit)), Memory: a.Load.Memory}
	for _, basis := range []forecast.Basis{forecast.BasisSweep, forecast.BasisProgram, forecast.BasisPerson, forecast.BasisProject} {
		f, has := b.family(basis)
		if !has {
			continue
		}
		var kept []sample
		if old := t.histories.get(f); old != nil {
			kept = old.Samples[max(0, len(old.Samples)-maxSamples+1):]
		}
		t.put(&history{family: f, Samples: slices.Concat(kept, []sample{s})})
	}
}

// worked returns the run time of an ended attempt, including the attempts from whose checkpoints it
// resumed.
func (v View) worked(a *Attempt) time.Duration {
	if a == nil || a.StartedAt.IsZero() {
		return 0
	}
	return min(longestRun, max(0, a.EndedAt.Sub(a.StartedAt))) + v.workedBefore(a)
}

func (v View) workedBefore(a *Attempt) time.Duration {
	switch {
	case a.Verdict == VerdictStartedOver:
	case a.Resumed != nil:
		return v.worked(v.Attempt(a.Resumed.Token))
	case a.Restored != nil && (a.Verdict == VerdictResumed || v.FollowsPause(a)):
		return v.worked(v.Attempt(a.Restored.Token)) // its program publishes no checkpoints
	}
	return 0
}

// Pace holds the first and the latest progress that an open attempt has reported.
type Pace struct {
	First  Reached `json:"first"`
	Newest Reached `json:"newest"`
}

// Reached records an attempt's progress, in millionths of its work, at some time after its start.
type Reached struct {
	After Millis `json:"after"`
	Done  int64  `json:"done"`
}

func (r Reached) progress() forecast.Progress {
	return forecast.Progress{Age: r.After.duration(), Done: r.Done}
}

const million = 1_000_000

// notePace records when an attempt first reported its current progress.
func (t *tx) notePace(a *Attempt, r *Results) {
	now := Reached{After: millisBetween(a.StartedAt, t.now), Done: int64(r.Fraction * million)}
	isUnchanged := a.Pace != nil && now.Done == a.Pace.Newest.Done
	switch old := a.Pace; {
	case t.meta.version() < Version7 || !a.Open() || now.Done == 0 || isUnchanged:
		return
	case old != nil && now.Done > old.Newest.Done:
		a.Pace = &Pace{First: old.First, Newest: now}
	case old == nil && !a.Continues():
		a.Pace = &Pace{Newest: now}
	default: // it did not start at zero, or restarted its count
		a.Pace = &Pace{First: now, Newest: now}
	}
	t.putAttempt(a)
}
