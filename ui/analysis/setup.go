package analysis

import (
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// CompareFingerprints returns the verdict on fingerprints as in api.Setup, and the indexes of two
// that show it. Those are equal if all fingerprints are.
func CompareFingerprints(all []string) (verdict string, pair [2]int) {
	known := func(id string) bool { return id != "" && !strings.HasPrefix(id, api.Unread) }
	if first := slices.IndexFunc(all, known); first >= 0 {
		other := slices.IndexFunc(all, func(id string) bool { return known(id) && id != all[first] })
		if other >= 0 {
			return api.PartDifferent, [2]int{first, other}
		}
	}
	other := slices.IndexFunc(all, func(id string) bool { return id != all[0] })
	if other >= 0 || len(all) == 0 || all[0] == "" {
		return api.PartUnknown, [2]int{0, max(other, 0)}
	}
	return api.PartSame, pair
}

// PartNames returns the names of parts for use in messages.
func PartNames(kinds ...string) (names []message.Message) {
	known := map[string]message.Message{
		api.PartCode: message.New("comparison.code"), api.PartPackages: message.New("comparison.packages"),
		api.PartData: message.New("comparison.data"), api.PartImage: message.New("comparison.image"),
		api.PartParameters: message.New("comparison.parameters"),
	}
	for _, kind := range kinds {
		names = append(names, known[kind])
	}
	return names
}

// mixture is a pair of trials that differ, or may differ, in some parts of their setup.
type mixture struct {
	a, b  uint64
	kinds []string
}

// mixtures returns an example for each part that is not the same within one of the groups.
func (t *Table) mixtures(verdict string, groups ...[]int) (all []mixture) {
	for _, kind := range []string{api.PartCode, api.PartPackages, api.PartData, api.PartImage} {
		for _, members := range groups {
			ids := make([]string, len(members))
			for i, trial := range members {
				ids[i] = t.trials[trial].Setup[kind]
			}
			found, pair := CompareFingerprints(ids)
			if found != verdict || pair[0] == pair[1] {
				continue
			}
			a := t.trials[members[pair[0]]].ID
			b := t.trials[members[pair[1]]].ID
			if n := len(all); n == 0 || all[n-1].a != a || all[n-1].b != b {
				all = append(all, mixture{a: a, b: b})
			}
			all[len(all)-1].kinds = append(all[len(all)-1].kinds, kind)
			break
		}
	}
	return all
}

// Mixed returns the parts of their setup in which the trials with the given indexes differ.
func (t *Table) Mixed(members []int) (kinds []string) {
	for _, m := range t.mixtures(api.PartDifferent, members) {
		kinds = append(kinds, m.kinds...)
	}
	return kinds
}

// MixedNotes returns the notes that figures over groups of trials need if the setups within a group
// differ, or may differ.
func (t *Table) MixedNotes(groups ...[]int) (notes []message.Message) {
	for _, m := range t.mixtures(api.PartDifferent, groups...) {
		notes = append(notes, message.New("comparison.mixed", "parts", PartNames(m.kinds...), "a", m.a, "b", m.b))
	}
	for _, m := range t.mixtures(api.PartUnknown, groups...) {
		notes = append(notes, message.New("comparison.maybe_mixed", "parts", PartNames(m.kinds...), "a", m.a, "b", m.b))
	}
	return notes
}
