// Package usertext quotes, compares and edits text that users have written.
package usertext

import (
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
)

// Quote shows what a user wrote as an argument of a message, on one line and without control
// characters.
func Quote(s string) string { return strconv.Quote(message.Clip(s, 60)) }

// HasControl reports whether s contains a control character or a line separator.
func HasControl(s string) bool {
	return strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r == 0x7f || r == '\u2028' || r == '\u2029' })
}

// Distance is the number of letters to insert, delete, replace or swap to get from a to b.
func Distance(a, b string) int {
	before, prev := make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range prev {
		prev[j] = j
	}
	for i := range len(a) {
		row := make([]int, len(b)+1)
		row[0] = i + 1
		for j := range len(b) {
			cost := 1
			if a[i] == b[j] {
				cost = 0
			}
			row[j+1] = min(prev[j]+cost, prev[j+1]+1, row[j]+1)
			if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				row[j+1] = min(row[j+1], before[j-1]+1)
			}
		}
		before = prev
		prev = row
	}
	return prev[len(b)]
}

// Edit replaces a part of a text.
type Edit struct {
	From, To int
	Text     string
}

// ApplyEdits makes all edits at once; false when two of them touch the same place.
func ApplyEdits(text string, edits []Edit) (string, bool) {
	edits = slices.Clone(edits)
	slices.SortStableFunc(edits, func(a, b Edit) int { return a.From - b.From })
	var b strings.Builder
	done := 0
	for _, e := range edits {
		if e.From < done || e.To < e.From || e.To > len(text) {
			return "", false
		}
		b.WriteString(text[done:e.From])
		b.WriteString(e.Text)
		done = e.To
	}
	b.WriteString(text[done:])
	return b.String(), true
}
