package credential

import (
	"cmp"
	"slices"
)

// Found is the location of a credential in a string.
type Found struct {
	// Name is the name of the setting, or "" if the credential was recognized by its format alone.
	Name     string
	From, To int
}

// Find returns the credentials in text, such as a command or a config's comments, recognized by
// their format or by the name they are assigned to. The results are sorted and do not overlap.
func Find(text string) []Found { return keysIn([]byte(text), false, setting.isAssigned) }

// keysIn returns the credentials of known forms in text, and the values of the settings that
// isSecret selects. If the text is growing, that includes a possible beginning of one at its end.
func keysIn(text []byte, growing bool, isSecret func(setting) bool) (all []Found) {
	marks().each(text, growing, func(f *form, at site, offset int) {
		if f.match != nil {
			if from, to := f.match(at); to > from {
				all = append(all, Found{From: offset + from, To: offset + to})
			}
		} else if s, ok := settingAt(at); ok && isSecret(s) {
			all = append(all, Found{Name: s.bareName(), From: offset + s.from, To: offset + s.to})
		}
	})
	return Apart(all)
}

// Apart sorts the matches and merges overlapping ones.
func Apart(all []Found) []Found {
	slices.SortStableFunc(all, func(a, b Found) int { return cmp.Or(a.From-b.From, b.To-a.To) })
	kept := all[:0]
	for _, f := range all {
		if n := len(kept); n > 0 && f.From < kept[n-1].To {
			kept[n-1].To = max(kept[n-1].To, f.To)
			kept[n-1].Name = cmp.Or(kept[n-1].Name, f.Name)
			continue
		}
		kept = append(kept, f)
	}
	return kept
}
