package metrics

import (
	"bytes"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"
)

// printedLine holds the named numbers in a line of output.
type printedLine struct {
	values []printedValue
	tag    string // split that applies to the whole line, as in "[val] epoch 1 acc=0.9"
	tagEnd int    // offset after the tag
}

type printedValue struct {
	name    string
	value   float64
	average float64 // in parentheses after the value; otherwise the value
	decimal bool    // not a plain integer
}

// Patterns for values and names.
var (
	// The text after a name: a separator, a number, and optionally /10000 (98%) or an average
	assigned = sync.OnceValue(func() *regexp.Regexp {
		const number = `([-+]?(?:\d+\.?\d*(?:e[-+]?\d+)?|nan\b|inf\b))`
		return regexp.MustCompile(`(?i)^(['")]?\s*[=:])?\s*['"]?(?:tensor\(|np\.float\d+\()?` + number + `(?:/\d+ \(([\d.]+)%\)|\s*\(\s*` + number + `\))?`)
	})
	resultName = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)(?:loss|acc|accuracy|f1|auc|auroc|iou|meaniu|map|dice|psnr|ssim|mse|mae|bleu|ppl|perplexity|reward|top[-_]?\d|손실|정확도|` +
			`(?:^|[_/-])(?:ap|wer|cer|bpc|fid|err|error|score|precision|recall))[-_@\d.:]*(?:[_/](?:train|val|valid|test))?$`)
	})
)

// isResult reports whether a name certainly denotes a result, unlike the setting loss_weight.
func isResult(name string) bool { return resultName().MatchString(name) }

func inName(r rune) bool {
	return unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune("_./@-", r)
}

// lineScanner reads a line from left to right. A word that names a split applies to the values that
// follow it, up to the next such word.
type lineScanner struct {
	printedLine
	split    string
	latest   string // split of the latest value
	subject  string // a result without a number, as in "Accuracy on the test set: 0.9"
	best     bool   // the next value only repeats the best so far
	trailing bool   // split is a tag that no value has followed
}

// scanLine returns the named numbers in a line.
func scanLine(text []byte) printedLine {
	var s lineScanner
	var previous []byte // the preceding word
	for at := 0; ; {
		skip := bytes.IndexFunc(text[at:], func(r rune) bool { return unicode.IsLetter(r) || r == '_' })
		if skip < 0 {
			break
		}
		if len(bytes.Trim(text[at:at+skip], " -")) > 0 {
			previous = nil
		}
		start := at + skip
		if at = bytes.IndexFunc(text[start:], func(r rune) bool { return !inName(r) }); at < 0 {
			at = len(text) - start
		}
		if at += start; bytes.HasPrefix(text[at:], []byte(":0.95")) && bytes.ContainsRune(text[start:at], '@') {
			if m := assigned().Find(text[at+len(":0.95"):]); len(m) > 0 && bytes.ContainsAny(m[:1], " :=") {
				at += len(":0.95") // mAP@0.5:0.95 is one name
			}
		}
		word := text[start:at]
		if n := s.value(word, previous, text[at:]); n > 0 {
			previous, at = nil, at+n
			continue
		}
		switch split := splitWord(string(bytes.TrimRight(word, "."))); {
		case bytes.EqualFold(word, []byte("best")):
			s.best = true
		case split != "" && !bytes.HasPrefix(text[at:], []byte("=")):
			s.best = s.best && (!strings.HasPrefix(split, "test") || bytes.EqualFold(previous, []byte("best")))
			s.trailing = s.split == "" && s.latest == "" && start > 0 && bytes.ContainsAny(text[start-1:start], `=(['"`)
			if s.split = split; len(s.values) == 0 {
				s.tag, s.tagEnd = split, at
			}
		case bytes.EqualFold(word, []byte("loss")) || bytes.EqualFold(word, []byte("acc")) || bytes.EqualFold(word, []byte("accuracy")):
			s.subject = string(word)
		}
		previous = word
	}
	if s.trailing {
		s.tag = s.split
	}
	return s.printedLine
}

// value reads the number after a word and returns its length, or 0 if the word names no number.
func (s *lineScanner) value(word, previous, rest []byte) int {
	if next := bytes.TrimLeft(rest, " \t'\")=:"); len(next) == 0 || !bytes.ContainsAny(next[:1], "0123456789+-nNiIt") {
		return 0
	}
	m := assigned().FindSubmatch(rest)
	if m == nil {
		return 0
	}
	name, number, after := string(word), m[2], rest[len(m[0]):]
	if bytes.HasPrefix(after, []byte("%|")) || len(after) > 0 && (bytes.ContainsAny(after[:1], ":/_") || after[0] < unicode.MaxASCII && unicode.IsLetter(rune(after[0]))) {
		return 0 // a progress bar, 10:00:00, 3/10, 5s
	}
	if m[3] != nil {
		number = m[3]
	}
	v := printedValue{decimal: m[3] != nil || bytes.ContainsAny(number, ".eEnN") || bytes.HasPrefix(bytes.TrimSpace(after), []byte("%"))}
	plain, split := plainName(name), splitWord(name)
	switch {
	case m[1] == nil && !isResult(name) && !strings.HasSuffix(plain, "lr"), split != "" && !v.decimal:
		return 0
	case s.subject != "" && split != "" && m[1][0] == ')': // Loss(val): 0.3
		name = qualified(split, "_", s.subject)
	case s.subject != "" && s.split != "" && slices.Contains([]string{"set", "data", "dataset", "images"}, plain):
		name, previous = s.subject, nil
	case slices.Contains(countNames(), plain) || worth(name) == worthless && !v.decimal && !isResult(name):
		return len(m[0])
	case bytes.EqualFold(previous, []byte("ema")):
		name = "ema_" + name
	}
	if s.best || slices.Contains(words(plain), "best") || bytes.EqualFold(previous, []byte("max")) && strings.HasPrefix(plain, "acc") {
		s.best = false
		return len(m[0])
	}
	v.value, _ = value(number, false)
	if v.average = v.value; m[4] != nil {
		v.average, _ = value(m[4], false)
	}
	s.add(name, v, s.split != "" && splitWord(string(previous)) == s.split)
	return len(m[0])
}

// add names a value by its split. adjacent is set if the split is part of the name: "Val Loss".
func (s *lineScanner) add(name string, v printedValue, adjacent bool) {
	s.trailing, v.name = false, name
	switch {
	case adjacent:
		if v.name = qualified(s.split, "_", name); len(s.values) == 0 {
			s.tag, s.tagEnd = "", 0
		}
	case s.split != s.tag && (worth(name) <= worthless || s.tag != ""): // not a trailing learning rate
		v.name = qualified(s.split, "/", name)
	}
	taken := func() bool {
		return slices.ContainsFunc(s.values, func(o printedValue) bool { return o.name == v.name })
	}
	if taken() {
		name = qualified(s.latest, "/", v.name)
		v.name = name
	}
	for n := 1; taken(); n++ {
		v.name = name + "." + strconv.Itoa(n)
	}
	if split := splitIn(v.name); split != "" {
		s.latest = split
	}
	if len(s.values) <= maxPrintedKeys { // one more, so that the excess is reported
		s.values = append(s.values, v)
	}
}
