package printed

import (
	"bytes"
	"regexp"
	"strings"
	"sync"
)

// announcement matches "Resuming from epoch 5", "loaded checkpoint (epoch 4)" and the like.
var announcement = sync.OnceValue(func() *regexp.Regexp {
	const (
		verb     = `\b(?:(?:re)?load(?:ed|ing)?|(?:resum|restor|continu)(?:e|ed|ing)|restart(?:ed|ing)?|found)[ :!,]`
		position = `(?:epoch|step|iter(?:ation)?)\W*\d`
		passive  = `\b(?:checkpoint|model|weights|state)\b.*` + position + `.*\b(?:loaded|restored|resumed)\b`
		earlier  = `\b(?:last|latest|previous|best|initial|checkpoint)(?: saved| trained)? epoch\W*\d`
		start    = `\bstart(?:ing|ed)?(?: \w+)? (?:from|at) epoch\W*(?:[2-9]|[1-9]\d)`
	)
	return regexp.MustCompile(`(?i)` + strings.Join([]string{verb + `.*` + position, passive, earlier, start, `재개|이어서|불러`}, "|"))
})

var completedLoad = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?i)resum|restor|loaded|checkpoint`) })

// maxAnnouncements allows for a line from each rank. Further matches are lines of the training.
const maxAnnouncements = 16

// announces reports whether a line says where a later attempt resumes. An undisturbed run has no such
// line, and it may name either the saved epoch or the next one, so it is no position.
func (r *printedReader) announces(text []byte, l *printedLine) bool {
	if !r.mayResume || r.placed || r.announced >= maxAnnouncements {
		return false
	}
	text = text[:min(len(text), maxSign)]
	lower := bytes.ToLower(text)
	namesStep := bytes.Contains(lower, []byte("step")) || bytes.Contains(lower, []byte("iter"))
	if !namesStep && !containsEpoch(text) { // the patterns are slow
		return false
	}
	mayBeBatch := l.has(printedValue.isLoss) && !completedLoad().Match(text) // "load: 0.1 step 5 loss 2"
	if mayBeBatch || !announcement().Match(text) {
		return false
	}
	l.values = r.results(l)
	r.announced++
	r.begun = true
	return true
}
