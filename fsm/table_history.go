package fsm

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// family names runs that are alike: those of a sweep, of a person's program in a project, of a person, or of a project.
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

// family gives the runs on which a forecast with this basis rests; false if the batch has no such family. Work without a GPU says
// nothing about the trainings of a person or a project.
func (b *Batch) family(basis Basis) (family, bool) {
	switch basis {
	case BasisSweep:
		return family{Batch: b.ID}, b.Count > 1
	case BasisProgram:
		return family{User: b.User, Project: b.Spec.ProjectName(), Program: b.Program}, true
	case BasisPerson:
		return family{User: b.User}, b.Spec.Device.Kind != DeviceCPU
	}
	return family{Project: b.Spec.ProjectName()}, b.Spec.Device.Kind != DeviceCPU
}

// maxSamples is how many runs a family remembers. One more run lies between the second shortest and the second longest of 19 in four cases of five.
const maxSamples = 19

// history is the newest runs of a family.
type history struct {
	family
	Samples []sample `json:"samples"`
}

type sample struct {
	Ran    Millis `json:"ran"`
	Limit  Millis `json:"limit,omitempty"`
	Memory uint64 `json:"memory,omitempty"` // as GPULoad.Memory
}

// addSample remembers a run that went to its end. A crash says nothing about how long the work takes.
func (t *tx) addSample(e *Experiment, a *Attempt) {
	b := t.view().Batch(e.Batch)
	if a.Class != ClassCompleted && a.Class != ClassTimeLimit || b.Spec.Interactive {
		return
	}
	s := sample{Ran: toMillis(t.view().worked(a)), Limit: toMillis(time.Duration(b.Spec.TimeLimit)), Memory: a.Load.Memory}
	for _, basis := range []Basis{BasisSweep, BasisProgram, BasisPerson, BasisProject} {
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

// worked is how long an attempt that has ended ran, with the attempts from whose checkpoints it went on.
func (v View) worked(a *Attempt) time.Duration {
	if a == nil || a.StartedAt.IsZero() {
		return 0
	}
	return min(longestRun, max(0, a.EndedAt.Sub(a.StartedAt))) + v.workedBefore(a)
}

func (v View) workedBefore(a *Attempt) time.Duration {
	if a.Resumed == nil {
		return 0
	}
	return v.worked(v.Attempt(a.Resumed.Token))
}

// Pace is the first and the newest progress that an open attempt has reported.
type Pace struct {
	First  Reached `json:"first"`
	Newest Reached `json:"newest"`
}

// Reached says how many millionths of its work an attempt had done some time after its start.
type Reached struct {
	After Millis `json:"after"`
	Done  int64  `json:"done"`
}

const million = 1_000_000

// notePace remembers when an attempt was first seen at its progress.
func (t *tx) notePace(a *Attempt, r *Results) {
	now := Reached{After: millisBetween(a.StartedAt, t.now), Done: int64(r.Fraction * million)}
	switch old := a.Pace; {
	case t.meta.version() < VersionOfScheduling || !a.Open() || now.Done == 0 || old != nil && now.Done == old.Newest.Done:
		return
	case old != nil && now.Done > old.Newest.Done:
		a.Pace = &Pace{First: old.First, Newest: now}
	case old == nil && a.Resumed == nil:
		a.Pace = &Pace{Newest: now}
	default: // it did not begin at zero, or counts anew
		a.Pace = &Pace{First: now, Newest: now}
	}
	t.putAttempt(a)
}
