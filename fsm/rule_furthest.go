package fsm

import (
	"cmp"
	"slices"
	"time"
)

// Extent is how far a training has got. A field is 0 if it is unknown.
type Extent struct {
	Epoch int `json:"epoch,omitempty"`
	// Done is in millionths of the work.
	Done int `json:"done,omitempty"`
}

// reportedExtent returns the progress that an experiment's newest attempt has reported.
func (v View) reportedExtent(a *Attempt) Extent {
	e := v.Experiment(a.Experiment)
	if e == nil || e.Token != a.Token || e.Results == nil || a.StartedAt.IsZero() {
		return Extent{}
	}
	return Extent{Epoch: e.Results.Epoch, Done: int(e.Results.Fraction * million)}
}

// IgnoredSave reports whether an attempt has trained from the beginning despite a checkpoint.
func (a *Attempt) IgnoredSave() bool {
	loadedNone := a.Takeover != nil && !a.Takeover.Loaded
	return a.Verdict == VerdictStartedOver || (loadedNone && !a.Takeover.At.IsZero())
}

// stretch is a sequence of attempts in which each may have continued the one before.
type stretch struct {
	first, last *Attempt
	extent      Extent
	ran         time.Duration
}

// stretchTo returns the longest stretch that ends with an attempt.
func (v View) stretchTo(last *Attempt) stretch {
	s := stretch{last: last}
	for a := last; a != nil; a = v.Predecessor(a) {
		extent := a.Extent
		if a.Open() {
			extent = v.reportedExtent(a)
		}
		s.extent = Extent{Epoch: max(s.extent.Epoch, extent.Epoch), Done: max(s.extent.Done, extent.Done)}
		s.first = a
		s.ran += a.ran(v.Time())
		if a.IgnoredSave() {
			break
		}
	}
	return s
}

// behind reports whether s has got less far than other. Run times also decide a tie, because an
// attempt reports its predecessor's progress until it has its own.
func (s stretch) behind(other stretch) bool {
	ifKnown := func(a, b int) int {
		if a == 0 || b == 0 {
			return 0
		}
		return cmp.Compare(a, b)
	}
	byEpoch := ifKnown(s.extent.Epoch, other.extent.Epoch)
	byWork := ifKnown(s.extent.Done, other.extent.Done)
	return cmp.Or(byEpoch, byWork, cmp.Compare(s.ran, other.ran)) < 0
}

// Furthest returns the attempt whose save was ignored and that got further than all later ones up
// to last. It returns nil if there is none.
func (v View) Furthest(last *Attempt) *Attempt {
	best := v.stretchTo(last)
	for s := best; s.first.IgnoredSave() && v.Predecessor(s.first) != nil; {
		if s = v.stretchTo(v.Predecessor(s.first)); best.behind(s) {
			best = s
		}
	}
	if best.last == last || best.last.FilesDeleted {
		return nil
	}
	return best.last
}

// Sources returns the ancestors of a in the order in which their files are preferred. The furthest
// comes first if a gets other on_resume arguments than the attempt that started over. With the same
// ones nothing would be gained, and a program that only seems to start over would lose its work.
func (v View) Sources(a *Attempt) []*Attempt {
	ancestors := v.Ancestors(a)
	if len(ancestors) < 2 || v.Version() < Version19 {
		return ancestors
	}
	onResume := v.Spec(v.Experiment(a.Experiment)).OnResume
	hasArguments := onResume != "" && onResume != OnResumeNone
	if !hasArguments || onResume == v.stretchTo(ancestors[0]).first.OnResume {
		return ancestors
	}
	furthest := v.Furthest(ancestors[0])
	i := slices.IndexFunc(ancestors, func(old *Attempt) bool {
		return furthest != nil && old.Token == furthest.Token
	})
	if i < 0 {
		return ancestors
	}
	return slices.Concat(ancestors[i:i+1], ancestors[:i], ancestors[i+1:])
}

// noteFurthest records the arguments of an attempt that starts, and abandons the attempts that it
// has passed over.
func (t *tx) noteFurthest(a *Attempt) {
	v := t.view()
	if v.Version() >= Version19 && a.Addition != nil && a.Addition.Via == ViaCommand {
		a.OnResume = v.Spec(v.Experiment(a.Experiment)).OnResume
	}
	if a.Restored == nil || !a.Restored.Furthest {
		return
	}
	for _, old := range v.Ancestors(a) {
		if old.Experiment == a.Experiment && a.Restored.Token.Less(old.Token) {
			old = old.clone()
			old.Abandoned = true
			t.putAttempt(old)
		}
	}
}
