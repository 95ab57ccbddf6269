package printed

import (
	"bytes"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
)

// printedLine holds the named numbers in a line of output.
type printedLine struct {
	text     []byte // nil for a row of a table
	values   []printedValue
	tag      string // split that applies to the whole line, as in "[val] epoch 1 acc=0.9"
	tagEnd   int    // offset after the tag
	mentions bool   // it names a result, with or without a number
	bestAt   int    // offset of the first word such as "best", or -1
}

type printedValue struct {
	name    string
	value   float64
	average float64 // in parentheses after the value; otherwise the value
	running bool    // it has such an average
	decimal bool    // not a plain integer
	places  int     // digits after the decimal point of average
	result  bool
	loss    bool
	special bool // its name has a word that is neither a result nor "mean" or the like
	// label says what was evaluated, as in "[Set5] PSNR: 30". It is weak if only a colon follows
	// it.
	label string
	weak  bool
}

// has reports whether any value satisfies f.
func (l *printedLine) has(f func(printedValue) bool) bool { return slices.ContainsFunc(l.values, f) }

func (l *printedLine) hasResult() bool { return l.has(func(v printedValue) bool { return v.result }) }

func (l *printedLine) hasTrainingLoss() bool {
	return l.has(func(v printedValue) bool { return v.loss && !l.isHeldOut(v) })
}

// isHeldOut reports whether one of the line's values is of a validation or a test.
func (l *printedLine) isHeldOut(v printedValue) bool {
	return formats.HeldOut(formats.SplitIn(formats.Qualified(l.tag, "/", v.name)))
}

func (v printedValue) isLoss() bool { return v.loss }

// score reports whether a value is a result other than a loss.
func (v printedValue) score() bool { return v.result && !v.loss }

// Patterns for values and labels.
var (
	// The text after a name: a remark in parentheses, a separator, a number, and then /10000 (98%),
	// an average or a unit
	assigned = sync.OnceValue(func() *regexp.Regexp {
		const number = `([-+]?(?:[1-9]\d{0,2}(?:,\d{3})+\b(?:\.\d+)?|\d+\.?\d*(?:e[-+]?\d+)?|nan\b|inf\b))`
		return regexp.MustCompile(`(?i)^(?: ?\(((?:[^() ]+ ?){1,8})\))?(['")]?\s*[=:：])?\s*['"]?(?:tensor\(|np\.float\d+\()?` + number +
			`(?:/\d+ \(([\d.]+)%\)|\s*\(\s*` + number + `\)|db\b)?`)
	})
	// The second number of a list, such as one per class
	listed = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^%?,? +\d+\.\d+%?(?:[,\s\]]|$)`) })
	// What follows "class" or "sample" in a line about a single one: [road], 3, ": road"
	oneClass = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^(?:\s*[\['(]|\s*:\s*\pL|\s*[:=#]?\s*\d+(?:[^.\d]|$))`)
	})
	// The end of the text before a name: [Set5 x4], [lfw][2000], or "level:"
	labelBefore = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?:\[(\pL[\w-]*(?: \w+)?)\](?:\[\d+\])?|(?:^|[\s\[])(\pL[\w-]*):)\s*$`)
	})
)

// lineScanner reads a line from left to right. A word that names a split applies to the values that
// follow it, up to the next such word.
type lineScanner struct {
	printedLine
	words lexicon

	phrase   []*word // the latest words, between which there are only spaces
	begin    int     // offset of the phrase
	previous *word   // the preceding word, also across a dash
	label    string
	weak     bool

	split    string
	latest   string // split of the latest value
	subject  *word  // a result without a number, as in "Accuracy on the test set: 0.9"
	related  bool   // a preposition has followed the subject
	trailing bool   // split is a tag that no value has followed
	best     bool   // the next value only repeats the best so far
	allBest  bool   // so do all further values
	pastBest bool   // such a value was skipped
	ofClass  bool   // further scores are those of one class or sample
}

// scanLine returns the named numbers in a line.
func scanLine(text []byte, words lexicon) printedLine {
	s := lineScanner{text: text, bestAt: -1, words: words}
	for at := 0; ; {
		skip := bytes.IndexFunc(text[at:], func(r rune) bool { return unicode.IsLetter(r) || r == '_' })
		if skip < 0 {
			break
		}
		gap := text[at : at+skip]
		start := at + skip
		if len(bytes.Trim(gap, " -")) > 0 {
			s.previous = nil
		}
		if string(gap) != " " || len(s.phrase) == 0 {
			s.phrase = s.phrase[:0]
			s.begin = start
		}
		at = wordEnd(text, start)
		w := words.word(text[start:at])
		s.mentions = s.mentions || w.result
		if w.role == roleBest && s.bestAt < 0 {
			s.bestAt = start
		}
		if w.role == roleItem && len(s.values) == 0 && oneClass().Match(text[at:]) {
			s.ofClass = true
		}
		if n := s.value(w, text[at:]); n > 0 {
			s.phrase = s.phrase[:0]
			s.previous = nil
			s.subject = nil
			s.related = false
			at += n
			continue
		}
		s.word(w, start, at)
	}
	if s.trailing {
		s.tag = s.split
	}
	return s.printedLine
}

// wordEnd returns the offset after the word at start. mAP@0.5:0.95 and "Top 5" are single words.
func wordEnd(text []byte, start int) int {
	n := bytes.IndexFunc(text[start:], func(r rune) bool { return !inName(r) })
	if n < 0 {
		return len(text)
	}
	word, rest := text[start:start+n], text[start+n:]
	if after, is := bytes.CutPrefix(rest, []byte(":0.95")); is && bytes.ContainsRune(word, '@') {
		if m := assigned().Find(after); len(m) > 0 && bytes.ContainsAny(m[:1], " :=") {
			n += len(":0.95")
		}
	}
	if bytes.EqualFold(word, []byte("top")) && len(rest) > 2 && rest[0] == ' ' && bytes.ContainsAny(rest[1:2], "1235") && bytes.ContainsAny(rest[2:3], " :") {
		n += 2
	}
	return start + n
}

// word takes a word that names no number. It spans text[start:end].
func (s *lineScanner) word(w *word, start, end int) {
	switch rest := s.text[end:]; {
	case w.role == roleBest:
		s.best = true
	case w.split != "" && !bytes.HasPrefix(rest, []byte("=")):
		// "Loaded the best model. Test accuracy" is a new result, but "best test accuracy" is not.
		if strings.HasPrefix(w.split, "test") && !s.pastBest && (s.previous == nil || s.previous.role != roleBest) {
			s.best = false
		}
		s.trailing = s.split == "" && s.latest == "" && start > 0 && bytes.ContainsAny(s.text[start-1:start], `=(['"`)
		s.split = w.split
		if len(s.values) == 0 {
			s.tag = w.split
			s.tagEnd = end
		}
	case s.previous != nil && s.previous.lower == "class" && !w.result && !w.summarizes():
		s.ofClass = true
	case w.role == rolePrepos:
		s.related = s.subject != nil
	case w.result:
		s.subject = w
		s.related = false
	}
	s.phrase = append(s.phrase, w)
	s.previous = w
}

// value reads the number after a word and returns its length, or 0 if the word names no number.
func (s *lineScanner) value(w *word, rest []byte) int {
	if !mayAssign(rest) {
		return 0
	}
	if w.role == roleCounter && s.subject != nil { // AUC at epoch 10: 0.8
		if after, is := bytes.CutPrefix(bytes.TrimLeft(rest, " 0123456789"), []byte(":")); is {
			if n := s.value(s.words.word([]byte("is")), after); n > 0 {
				return len(rest) - len(after) + n
			}
		}
	}
	m := assigned().FindSubmatch(rest)
	if m == nil {
		return 0
	}
	remark := m[1]
	separator := m[2]
	number := m[3]
	after := rest[len(m[0]):]
	startsWord := len(after) > 0 && after[0] < unicode.MaxASCII && unicode.IsLetter(rune(after[0]))
	if bytes.HasPrefix(after, []byte("%|")) || startsWord || (len(after) > 0 && bytes.ContainsAny(after[:1], ":/_")) {
		return 0 // a progress bar, 10:00:00, 3/10, 5s
	}
	if m[4] != nil {
		number = m[4]
	}
	v := printedValue{decimal: m[4] != nil || bytes.ContainsAny(bytes.TrimRight(number, "."), ".eEnN") || bytes.HasPrefix(bytes.TrimSpace(after), []byte("%"))}
	before := s.phrase
	namesSplit := s.subject != nil && s.related && !w.result && separator != nil && s.split+formats.SplitIn(w.text) != ""
	switch spoken := w.role == roleVerb || w.lower == "of"; {
	case remark != nil && (separator == nil || w.role == roleCounter):
		return 0
	case s.subject != nil && v.decimal && (spoken || namesSplit):
		if split := formats.SplitIn(w.text); split != "" {
			s.word(s.words.word([]byte(split)), 0, len(s.text)-len(rest))
		}
		w = s.subject
		before = s.phrase[:max(slices.Index(s.phrase, s.subject), 0)]
		s.previous = nil
	case separator == nil && !w.result && !strings.HasSuffix(w.lower, "lr"), w.split != "" && !v.decimal:
		return 0
	}
	isClassScore := s.ofClass && !w.loss
	if s.repeatsBest(w) || s.allBest || isClassScore || listed().Match(after) || w.role == roleCounter || w.role == roleSetting {
		return len(m[0])
	}
	v.value, _ = formats.ParseValue(bytes.ReplaceAll(number, []byte(","), nil), false)
	v.average = v.value
	v.places = decimalPlaces(number)
	if m[5] != nil {
		v.average, _ = formats.ParseValue(m[5], false)
		v.places = decimalPlaces(m[5])
		v.running = true
	}
	adjacent := s.name(&v, w, before, string(remark))
	if v.result || v.decimal || formats.Worth(v.name) != formats.Worthless {
		s.add(v, adjacent)
	}
	return len(m[0])
}

// decimalPlaces returns the number of digits after the point, or 0 if there is an exponent.
func decimalPlaces(number []byte) int {
	_, fraction, _ := bytes.Cut(number, []byte("."))
	if bytes.ContainsAny(fraction, "eE") {
		return 0
	}
	return len(fraction)
}

// mayAssign reports whether the text after a word may begin with a number. It spares most words the
// regular expression.
func mayAssign(rest []byte) bool {
	next := bytes.TrimPrefix(bytes.TrimLeft(rest, " \t'\")=:"), []byte("："))
	next = bytes.TrimLeft(next, " ")
	if len(next) == 0 {
		return false
	}
	if strings.IndexByte("0123456789+-(", next[0]) >= 0 {
		return true
	}
	return len(next) >= 3 && slices.ContainsFunc([]string{"nan", "inf", "ten", "np."}, func(start string) bool { return strings.EqualFold(string(next[:3]), start) })
}

// repeatsBest reports whether the value named by w is the best so far instead of a measurement. If
// it is the first value of its line, so are the others.
func (s *lineScanner) repeatsBest(w *word) bool {
	followsMax := s.previous != nil && s.previous.lower == "max"
	is := s.best || w.role == roleBest || (followsMax && w.result)
	if is && w.role != roleCounter {
		s.allBest = s.allBest || (s.best && len(s.values) == 0)
		s.best = false
		s.pastBest = true
	}
	return is
}

// name names a value by its word, up to two words before it, and the remark after it. It reports
// whether the split directly precedes that name, as in "Val Loss".
func (s *lineScanner) name(v *printedValue, w *word, before []*word, remark string) (adjacent bool) {
	const mostQualifiers = 2
	v.name = w.text
	v.result = w.result
	v.loss = w.loss
	first := len(before)
	for first > 0 && len(before)-first < mostQualifiers && before[first-1].qualifies() {
		first--
	}
	lacksResult := !w.result && (first == len(before) || !before[len(before)-1].result)
	isTotalLoss := w.loss && first < len(before) && before[len(before)-1].summarizes()
	if lacksResult || isTotalLoss {
		first = len(before)
	}
	for _, q := range slices.Backward(before[first:]) {
		if q.lower == "ema" {
			v.name = "ema_" + v.name
		} else {
			v.name = strings.TrimSuffix(q.text, ".") + "_" + v.name
		}
		v.result = true
		v.loss = v.loss || q.loss
		v.special = v.special || (!q.result && !q.summarizes())
	}
	const longestRemark = 12
	switch split := formats.SplitIn(strings.ReplaceAll(remark, ",", " ")); {
	case split != "" && formats.SplitWord(remark) != "": // Loss(val)
		v.name = formats.Qualified(split, "_", v.name)
	case split != "":
		s.split = split
	case remark != "" && len(remark) <= longestRemark && !slices.Contains([]string{"%", "db"}, strings.ToLower(remark)):
		v.name += "(" + remark + ")"
	}
	if v.score() {
		s.findLabel()
		v.label = s.label
		v.weak = s.weak
	}
	previous := s.previous
	if first < len(before) || previous == nil {
		previous = nil
		if first > 0 {
			previous = before[first-1]
		}
	}
	return previous != nil && previous.split != "" && previous.split == s.split
}

// findLabel looks for a label before the current phrase. It applies to the rest of the line.
func (s *lineScanner) findLabel() {
	const longest = 40
	before := bytes.TrimRight(s.text[max(0, s.begin-longest):s.begin], " \t")
	if len(before) == 0 || !bytes.ContainsAny(before[len(before)-1:], "]:") {
		return
	}
	m := labelBefore().FindSubmatch(before)
	if m == nil {
		return
	}
	parts := bytes.Fields(slices.Concat(m[1], m[2]))
	s.label = string(bytes.Join(parts, []byte("_")))
	s.weak = m[1] == nil
	for _, part := range parts {
		if w := s.words.word(part); !w.qualifies() || w.result || w.summarizes() || formats.SplitIn(w.text) != "" {
			s.label = ""
		}
	}
}

// add names a value by its split. adjacent is set if the split is part of the name: "Val Loss".
func (s *lineScanner) add(v printedValue, adjacent bool) {
	name := v.name
	s.trailing = false
	switch {
	case adjacent:
		v.name = formats.Qualified(s.split, "_", name)
		if len(s.values) == 0 {
			s.tag = ""
			s.tagEnd = 0
		}
	case s.split != s.tag && (formats.Worth(name) <= formats.Worthless || s.tag != ""): // not a trailing learning rate
		v.name = formats.Qualified(s.split, "/", name)
	}
	taken := func() bool {
		return slices.ContainsFunc(s.values, func(o printedValue) bool { return o.name == v.name && o.label == v.label })
	}
	if taken() {
		if s.pastBest { // "acc 0.8 f1 0.7 | best acc 0.9 f1 0.8"
			return
		}
		name = formats.Qualified(s.latest, "/", v.name)
		v.name = name
	}
	for n := 1; taken(); n++ {
		v.name = name + "." + strconv.Itoa(n)
	}
	if split := formats.SplitIn(v.name); split != "" {
		s.latest = split
	}
	if len(s.values) <= v.limit() { // one more, so that the excess is reported
		s.values = append(s.values, v)
	}
}

// limit returns the number of series beyond which a value starts no further one. Auxiliary losses
// thus cannot displace an evaluation, nor many classes their mean.
func (v printedValue) limit() int {
	switch {
	case v.score() && !v.special && v.label == "":
		return 3 * MaxSeries
	case v.score(), v.loss && !v.special && len(v.name) <= len("validation/loss") && strings.HasSuffix(strings.ToLower(v.name), "loss"):
		return 2 * MaxSeries
	}
	return MaxSeries
}
