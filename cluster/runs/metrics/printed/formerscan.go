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

// This file preserves how earlier releases named the numbers in a line. Do not improve it.

// Patterns of release 636ba69a.
var (
	formerAssigned = sync.OnceValue(func() *regexp.Regexp {
		const number = `([-+]?(?:\d+\.?\d*(?:e[-+]?\d+)?|nan\b|inf\b))`
		return regexp.MustCompile(`(?i)^(['")]?\s*[=:])?\s*['"]?(?:tensor\(|np\.float\d+\()?` + number +
			`(?:/\d+ \(([\d.]+)%\)|\s*\(\s*` + number + `\))?`)
	})
	formerResult = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)(?:loss|acc|accuracy|f1|auc|auroc|iou|meaniu|map|dice|psnr|ssim|mse|mae|bleu|ppl|` +
			`perplexity|reward|top[-_]?\d|손실|정확도|(?:^|[_/-])(?:ap|wer|cer|bpc|fid|err|error|score|precision|recall))` +
			`[-_@\d.:]*(?:[_/](?:train|val|valid|test))?$`)
	})
)

// formerScanner is the lineScanner of release 636ba69a, which named a value by a single word.
type formerScanner struct {
	values                      []formerValue
	tag, split, latest, subject string
	best, trailing              bool
}

// scan636ba69a returns the values of a line. section is the split of the heading above it.
func scan636ba69a(text []byte, section string) []formerValue {
	var s formerScanner
	previous := ""
	for at := 0; ; {
		skip := bytes.IndexFunc(text[at:], func(r rune) bool { return unicode.IsLetter(r) || r == '_' })
		if skip < 0 {
			break
		}
		if len(bytes.Trim(text[at:at+skip], " -")) > 0 {
			previous = ""
		}
		start := at + skip
		at = wordEnd(text, start)
		if space := bytes.IndexByte(text[start:at], ' '); space >= 0 { // Top 5
			at = start + space
		}
		word := string(text[start:at])
		if n := s.value(word, previous, text[at:], at); n > 0 {
			previous = ""
			at += n
			continue
		}
		switch lower, split := strings.ToLower(word), formats.SplitWord(strings.TrimRight(word, ".")); {
		case lower == "best":
			s.best = true
		case split != "" && !bytes.HasPrefix(text[at:], []byte("=")):
			s.best = s.best && (!strings.HasPrefix(split, "test") || strings.EqualFold(previous, "best"))
			enclosed := start > 0 && bytes.ContainsAny(text[start-1:start], `=(['"`)
			s.trailing = s.split == "" && s.latest == "" && enclosed
			s.split = split
			if len(s.values) == 0 {
				s.tag = split
			}
		case lower == "loss", lower == "acc", lower == "accuracy":
			s.subject = word
		}
		previous = word
	}
	switch {
	case s.trailing:
		s.tag = s.split
	case s.tag == "" && s.latest == "":
		s.tag = section
	}
	names := formats.Normalizer{Printed: true}
	for i := range s.values {
		s.values[i].name = names.Key(s.tag, s.values[i].name)
	}
	return s.values
}

// value reads the number in rest, which begins at offset at. It returns its length, or 0.
func (s *formerScanner) value(name, previous string, rest []byte, at int) int {
	m := formerAssigned().FindSubmatch(rest)
	if m == nil {
		return 0
	}
	separator := m[1]
	after := rest[len(m[0]):]
	if bytes.HasPrefix(after, []byte("%|")) || continuesNumber(after) {
		return 0
	}
	decimal := m[3] != nil || bytes.ContainsAny(m[2], ".eEnN") || bytes.HasPrefix(bytes.TrimSpace(after), []byte("%"))
	plain := formats.PlainName(name)
	split := formats.SplitWord(name)
	result := formerResult().MatchString(name)
	switch {
	case separator == nil && !result && !strings.HasSuffix(plain, "lr"), split != "" && !decimal:
		return 0
	case s.subject != "" && split != "" && bytes.HasPrefix(separator, []byte(")")): // Loss(val): 0.3
		name = formats.Qualified(split, "_", s.subject)
	case s.subject != "" && s.split != "" && slices.Contains([]string{"set", "data", "dataset", "images"}, plain):
		name = s.subject
		previous = ""
	case slices.Contains(formats.CountNames(), plain), formats.Worth(name) == formats.Worthless && !decimal && !result:
		return len(m[0])
	case strings.EqualFold(previous, "ema"):
		name = "ema_" + name
	}
	maximum := strings.EqualFold(previous, "max") && strings.HasPrefix(plain, "acc")
	if s.best || maximum || slices.Contains(formats.Words(plain), "best") {
		s.best = false
		return len(m[0])
	}
	s.add(name, at+len(m[0])-1, s.split != "" && formats.SplitWord(previous) == s.split)
	return len(m[0])
}

// add names a value by its split. adjacent is set if the split is part of the name: "Val Loss".
func (s *formerScanner) add(name string, at int, adjacent bool) {
	s.trailing = false
	switch {
	case adjacent:
		name = formats.Qualified(s.split, "_", name)
		if len(s.values) == 0 {
			s.tag = ""
		}
	case s.split != s.tag && (formats.Worth(name) <= formats.Worthless || s.tag != ""):
		name = formats.Qualified(s.split, "/", name)
	}
	if hasName(s.values, name) {
		name = formats.Qualified(s.latest, "/", name)
	}
	for n, stem := 1, name; hasName(s.values, name); n++ {
		name = stem + "." + strconv.Itoa(n)
	}
	if split := formats.SplitIn(name); split != "" {
		s.latest = split
	}
	if len(s.values) < MaxSeries {
		s.values = append(s.values, formerValue{name, at})
	}
}

// formerForms are the patterns of release e41a3922, for values with and without a separator.
var formerForms = sync.OnceValue(func() []*regexp.Regexp {
	const (
		split  = `(?i)(?:\b(train|training|val|valid|validation|test|eval|best)[ _-]+)?`
		number = `([-+]?(?:\d+\.?\d*(?:e[-+]?\d+)?|nan\b|inf\b)).?`
	)
	return []*regexp.Regexp{
		regexp.MustCompile(split + `([\p{L}_][\p{L}\d_./@-]*)['"]?\s*[=:]\s*(?:tensor\()?` + number),
		regexp.MustCompile(split + `\b([a-z_]*(?:loss|acc|accuracy|acc@\d|f1|auc|iou|map|psnr|mse|mae|lr))\s+` + number),
	}
})

// scanE41a3922 returns the values of a line. Of those with the same name, the first one counted.
func scanE41a3922(text []byte) (values []formerValue) {
	for _, form := range formerForms() {
		for _, m := range form.FindAllSubmatchIndex(text, 4*MaxSeries) {
			name := string(text[m[4]:m[5]])
			from := m[6]
			to := m[7]
			if m[2] >= 0 {
				name = strings.ToLower(string(text[m[2]:m[3]])) + "_" + name
			}
			if !continuesNumber(text[to:]) && !strings.HasPrefix(name, "best_") && !hasName(values, name) {
				values = append(values, formerValue{name, from})
			}
		}
	}
	return values
}

// continuesNumber reports whether the text after a number makes it no value: 10:00, 3/10, 5s.
func continuesNumber(after []byte) bool {
	if len(after) == 0 || after[0] >= unicode.MaxASCII {
		return false
	}
	return bytes.ContainsAny(after[:1], ":/_") || unicode.IsLetter(rune(after[0]))
}

func hasName(values []formerValue, name string) bool {
	return slices.ContainsFunc(values, func(v formerValue) bool { return v.name == name })
}
