package media

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/ui/api"
)

// shape is a set of files whose paths differ only in numbers. A slot is the position of one number
// in those paths.
type shape struct {
	names  []name
	labels []label
	varies []bool
}

func newShape(names []name) *shape {
	s := &shape{names: names}
	for slot := range names[0].numbers {
		first := names[0].text(slot)
		s.labels = append(s.labels, labelOf(&names[0], slot))
		s.varies = append(s.varies, slices.ContainsFunc(names, func(n name) bool { return n.text(slot) != first }))
	}
	return s
}

// stepSlot finds the number that tracks training progress. It returns -1 if there is none.
func (s *shape) stepSlot() (slot int, axis string) {
	if slot := s.labelled(func(slot int) bool { return s.varies[slot] }); slot >= 0 {
		return slot, s.labels[slot].axis
	}
	for slot, l := range s.labels {
		if s.varies[slot] && !l.sample && (s.repeatsInDirectories(slot) || s.looksLikeTime(slot)) {
			return slot, api.AxisNumber
		}
	}
	if slot := s.labelled(func(slot int) bool { return !s.isSetting(slot) }); slot >= 0 {
		return slot, s.labels[slot].axis
	}
	return -1, ""
}

// labelled chooses among the numbers labeled epoch or step. It prefers the finer-grained step,
// unless that restarts in each epoch.
func (s *shape) labelled(allowed func(slot int) bool) int {
	epoch, step := -1, -1
	for slot, l := range s.labels {
		switch {
		case !allowed(slot):
		case l.axis == api.AxisEpoch:
			epoch = slot
		case l.axis == api.AxisStep:
			step = slot
		}
	}
	if step >= 0 && (epoch < 0 || s.determines(step, epoch)) {
		return step
	}
	return epoch
}

// determines reports whether files that agree in slot also agree in other.
func (s *shape) determines(slot, other int) bool {
	seen := map[string]string{}
	for i := range s.names {
		n := &s.names[i]
		if was, found := seen[n.text(slot)]; found && was != n.text(other) {
			return false
		}
		seen[n.text(slot)] = n.text(other)
	}
	return true
}

// isSetting reports whether a constant number is a hyperparameter in a directory name, as in
// lr0.1_ep50/.
func (s *shape) isSetting(slot int) bool {
	n := &s.names[0]
	if !strings.Contains(n.stem[n.numbers[slot].to:], "/") {
		return false
	}
	for other, l := range s.labels {
		if l.axis == "" && n.depth(other) == n.depth(slot) {
			return true
		}
	}
	return s.labels[slot].plural
}

// depth returns the number of directories above a number.
func (n *name) depth(slot int) int { return strings.Count(n.stem[:n.numbers[slot].from], "/") }

// repeatsInDirectories reports whether a number is the entire name of directories that contain the
// same files, as in samples/12/cat.png.
func (s *shape) repeatsInDirectories(slot int) bool {
	first := &s.names[0]
	if at := first.numbers[slot]; !strings.HasPrefix(first.stem[at.to:], "/") || (at.from > 0 && first.stem[at.from-1] != '/') {
		return false
	}
	below := map[string]bool{}
	for _, n := range s.names {
		below[n.stem[n.numbers[slot].to:]] = true
	}
	return 3*len(below) <= 2*len(s.names)
}

// minStepTime distinguishes training steps from a loop that saves images in quick succession.
const minStepTime = 2 * time.Second

// looksLikeTime reports whether an unlabeled number increases in round strides (0, 400, 800),
// slowly with the modification time, or as a counter that skips values (0001_a, 0004_a, 0011_a).
func (s *shape) looksLikeTime(slot int) bool {
	written := map[float64]time.Time{}
	for i := range s.names {
		n := &s.names[i]
		if was, found := written[n.value(slot)]; !found || n.file.Modified.Before(was) {
			written[n.value(slot)] = n.file.Modified
		}
	}
	values := slices.Sorted(maps.Keys(written))
	if len(values) < 2 || slices.ContainsFunc(values, func(v float64) bool { return v != math.Trunc(v) }) {
		return false
	}
	round := 0
	ordered := true
	slow := 0
	skips := 0
	for i := 1; i < len(values); i++ {
		gap := written[values[i]].Sub(written[values[i-1]])
		ordered = ordered && gap >= 0
		if gap >= minStepTime {
			slow++
		}
		if values[i]-values[i-1] > 1 {
			skips++
		}
		if stride := values[i] - values[i-1]; stride >= 10 && stride == values[len(values)/2]-values[len(values)/2-1] {
			round++
		}
	}
	hasRoundStrides := round >= 2 && 2*round >= len(values)
	countsTime := ordered && (2*slow >= len(values) || (4*skips >= len(values) && s.isCounter(slot)))
	return countsTime || hasRoundStrides
}

// maxCounter is the number of digits that scripts pad an epoch to. IDs of images are often longer.
const maxCounter = 5

// isCounter reports whether a number is short, zero-padded, and precedes the word that names the
// file, as in 0011_prediction.
func (s *shape) isCounter(slot int) bool {
	first := &s.names[0]
	at := first.numbers[slot]
	rest := first.stem[at.to:]
	if (at.from > 0 && first.stem[at.from-1] != '/') || strings.Contains(rest, "/") || leadingWord(strings.TrimLeft(rest, joiners)) == "" {
		return false
	}
	width := at.to - at.from
	return width <= maxCounter && slices.ContainsFunc(s.names, func(n name) bool { return width > 1 && n.text(slot)[0] == '0' }) &&
		!slices.ContainsFunc(s.names, func(n name) bool { return len(n.text(slot)) != width })
}

// place calls each with the series directory and the sample name of every file.
func (s *shape) place(step int, each func(n *name, dir, sample string)) {
	depth := strings.Count(s.names[0].stem, "/")
	timely := make([]bool, len(s.labels)) // varies with the step, such as a loss in the name
	for slot := range s.labels {
		if slot == step || s.varies[slot] {
			depth = min(depth, s.names[0].depth(slot))
		}
		timely[slot] = step >= 0 && (s.varies[slot] || s.labels[slot].axis != "") && s.determines(step, slot)
	}
	for i := range s.names {
		n := &s.names[i]
		at := 0
		for range depth {
			at += strings.IndexByte(n.stem[at:], '/') + 1
		}
		dir := cmp.Or(strings.TrimSuffix(n.stem[:at], "/"), ".")
		sample := ""
		for slot, number := range n.numbers {
			if l := s.labels[slot]; number.from >= at && timely[slot] {
				if slot != step && l.axis == "" {
					sample = join(sample, n.stem[at:number.from]+"*")
					at = number.to
					continue
				}
				sample = join(sample, n.stem[at:max(at, number.from-l.before)])
				at = number.to + l.after
			}
		}
		each(n, dir, strings.Trim(join(sample, n.stem[at:]), joiners+"/"))
	}
}

// join concatenates the text before and after a removed number without doubling the separator.
func join(before, after string) string {
	if strings.HasSuffix(before, "/") {
		return before + strings.TrimLeft(after, joiners+"/")
	}
	if after != "" && strings.ContainsRune(joiners+"/", rune(after[0])) {
		return strings.TrimRight(before, joiners) + after
	}
	return before + after
}
