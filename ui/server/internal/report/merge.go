package report

import (
	"cmp"
	"slices"
	"strings"

	"github.com/aymanbagabas/go-udiff"
)

// Conflict markers, as git writes them.
const (
	conflictBegin  = "<<<<<<< "
	conflictMiddle = "======="
	conflictEnd    = ">>>>>>> "
)

// Edit is one user's edited version of a text.
type Edit struct{ By, Text string }

// Merge combines two edits of one base, line by line. Where both changed the same lines
// differently, it includes both versions between conflict markers.
func Merge(base string, mine, theirs Edit) (merged string, conflicts int) {
	type change struct {
		udiff.Edit
		side int
	}
	base = withLineEnd(base)
	var changes []change
	for side, e := range []Edit{mine, theirs} {
		for _, edit := range udiff.Lines(base, withLineEnd(e.Text)) {
			changes = append(changes, change{edit, side})
		}
	}
	slices.SortStableFunc(changes, func(a, b change) int { return cmp.Or(cmp.Compare(a.Start, b.Start), cmp.Compare(a.End, b.End)) })
	var out strings.Builder
	done := 0
	for len(changes) > 0 {
		// Group the changes that overlap or start at the same position.
		from := changes[0].Start
		to := changes[0].End
		n := 1
		for ; n < len(changes) && (changes[n].Start < to || changes[n].Start == from); n++ {
			to = max(to, changes[n].End)
		}
		var versions [2]string
		at := [2]int{from, from}
		for _, c := range changes[:n] {
			versions[c.side] += base[at[c.side]:c.Start] + c.New
			at[c.side] = c.End
		}
		was := base[from:to]
		a := versions[0] + base[at[0]:to]
		b := versions[1] + base[at[1]:to]
		out.WriteString(base[done:from])
		switch {
		case a == was || a == b:
			out.WriteString(b)
		case b == was:
			out.WriteString(a)
		default:
			conflicts++
			out.WriteString(conflictBegin + mine.By + "\n" + a + conflictMiddle + "\n" + b + conflictEnd + theirs.By + "\n")
		}
		done = to
		changes = changes[n:]
	}
	return out.String() + base[done:], conflicts
}

func withLineEnd(text string) string {
	if text == "" || strings.HasSuffix(text, "\n") {
		return text
	}
	return text + "\n"
}

// conflictLines returns the line numbers at which unresolved conflicts start.
func conflictLines(text string) (lines []int) {
	number := 0
	for line := range strings.Lines(text) {
		number++
		if strings.HasPrefix(line, conflictBegin) {
			lines = append(lines, number)
		}
	}
	return lines
}
