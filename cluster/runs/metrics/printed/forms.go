package printed

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"unicode"
)

// A line such as "Resuming from epoch 5" or "Loaded the backbone (epoch 90)" names an epoch, but
// not the position of the training. Programs word it in any way, so this file goes by the forms of
// lines. Before a later attempt trains, only those count in which the earlier attempts printed
// positions. A first attempt has to guess. Either corrects itself if an ignored form goes on
// counting.

const (
	// maxForms bounds the forms of an output, whose lines may contain random text.
	maxForms = 64
	// trainingLosses is the number of losses that show a training. One may be of the loaded model.
	trainingLosses = 2
)

// forms records the forms of the lines that name an epoch or a step.
type forms struct {
	earlier Earlier
	seen    []*form // in order of appearance
	placed  bool    // a line had a form of the training
	results int     // the number of lines with a result, whether or not it was read
	losses  int     // the number of lines with a loss that is not held out
}

// form is the record of the lines with one result of formOf.
type form struct {
	text        string
	first, last mention
	advances    int  // how often its counter has increased
	doubtful    bool // its first line read like a remark at the start
	ignored     bool // its first line was not taken for a position
	mistaken    bool // it should have been
}

// mention describes a line that names an epoch or a step.
type mention struct {
	counter  float64
	isEpoch  bool
	isBare   bool // it has no total, batch, loss or held-out split
	goesBack bool // the training has passed that epoch
	results  int  // the number of lines with a result before it
}

var (
	// from epoch 0, (epoch 1), but not "Start of epoch 0"
	refersToEpoch = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)(?:\bfrom |\b(?:start|resum|load).* (?:at|with) |\()epoch`)
	})
	epochInSentence = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\pL\W* @? ?epoch`) })
)

// isRemark guesses whether a line at the start of a program only refers to an epoch.
func (m mention) isRemark(line []byte) bool {
	isLate := m.counter > 1 // for the beginning of a training
	isBareEpoch := m.isEpoch && m.isBare
	return isBareEpoch && (refersToEpoch().Match(line) || (isLate && epochInSentence().Match(line)))
}

// literal identifies a form together with its first number.
func (f *form) literal() string { return fmt.Sprint(f.text, " @", f.first.counter) }

// admit records a line, and reports whether it is a position of the training.
func (all *forms) admit(line []byte, m mention) bool {
	text := formOf(line)
	isStarting := all.isStarting()
	if i := slices.IndexFunc(all.seen, func(f *form) bool { return f.text == text }); i >= 0 {
		all.seen[i].recur(m)
		return !isStarting || !all.seen[i].ignored
	}
	if len(all.seen) == maxForms {
		return true
	}
	f := &form{text: text, first: m, last: m, doubtful: isStarting && m.isRemark(line)}
	all.seen = append(all.seen, f)
	switch {
	case !isStarting, slices.Contains(all.earlier.Forms, text):
		all.placed = true
	case slices.Contains(all.earlier.Forms, f.literal()): // every start prints it
	default:
		f.ignored = all.earlier.MayResume || (f.doubtful && !all.earlier.OnlyEvaluates)
		all.placed = !f.ignored
	}
	return !f.ignored
}

// recur records a further line of a form.
func (f *form) recur(m mention) {
	// A list of the checkpoints that a program has found has no values between its lines.
	mayBeLoad := f.ignored && (m.goesBack || m.results == f.last.results)
	if m.counter > f.last.counter && !mayBeLoad {
		f.advances++
		// A single leap may be the load of the best checkpoint for a final test.
		f.mistaken = f.ignored && (f.advances > 1 || m.counter <= f.last.counter+1)
	}
	if m.counter != f.last.counter {
		f.last = m
	}
}

// onlyEvaluates reports whether remarks were ignored although no training has followed. They then
// name the epoch of the model that is evaluated.
func (all *forms) onlyEvaluates() bool {
	return len(all.seen) > 0 && all.isStarting() && !all.earlier.MayResume
}

func (all *forms) isStarting() bool { return !all.placed && all.losses < trainingLosses }

// found returns the forms that a later attempt may expect, and those that this one should have.
func (all *forms) found() (usual, mistaken []string) {
	for i, f := range all.seen {
		advances := func(g *form) bool { return g.advances > 0 && g.first.isEpoch == f.first.isEpoch }
		precedesTraining := slices.IndexFunc(all.seen, advances) > i
		switch {
		case f.mistaken:
			mistaken = append(mistaken, f.text)
		case f.ignored, f.doubtful && f.advances == 0:
		case precedesTraining: // with another number, it says where an attempt resumes
			usual = append(usual, f.literal())
		default:
			usual = append(usual, f.text)
		}
	}
	return usual, mistaken
}

var counterNames = [][]byte{[]byte("epoch"), []byte("에폭"), []byte("에포크"), []byte("step"), []byte("iter"), []byte("updates")}

// formOf returns a text that is equal for the lines of one print statement. It has the words next
// to the counter, but only the number of those before, which may be a month or a host name.
func formOf(line []byte) string {
	const digits = "0123456789"
	line = line[:min(len(line), maxSign)]
	lower := lowerASCII(line)
	var at int
	for _, name := range counterNames {
		if i := bytes.Index(lower, name); i >= 0 {
			at = i
			break
		}
	}
	start := bytes.LastIndexAny(line[:at], digits) + 1
	end := at + max(0, bytes.IndexAny(line[at:], digits))
	var words int64
	for field := range bytes.FieldsSeq(line[:start]) {
		if bytes.ContainsFunc(field, unicode.IsLetter) {
			words++
		}
	}
	text := strconv.AppendInt(make([]byte, 0, 64), words, 10)
	for word := range bytes.FieldsFuncSeq(line[start:end], isNoLetter) {
		text = append(append(text, ' '), word...)
	}
	text = append(text, '#')
	for word := range bytes.FieldsFuncSeq(line[end:], isNoLetter) {
		if isUnit := len(word) <= len("ms"); !isUnit {
			return string(append(text, word...))
		}
	}
	return string(text)
}

func isNoLetter(r rune) bool { return !unicode.IsLetter(r) }

// lowerASCII differs from bytes.ToLower in that all offsets stay valid.
func lowerASCII(text []byte) []byte {
	text = bytes.Clone(text)
	for i, c := range text {
		if 'A' <= c && c <= 'Z' {
			text[i] += 'a' - 'A'
		}
	}
	return text
}
