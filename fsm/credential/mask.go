package credential

import (
	"encoding/base64"
	"encoding/json"
	"html"
	"maps"
	"slices"
	"strings"
)

// LeastMasked is the length of the shortest value that is masked wherever it occurs. Shorter values
// would match parts of unrelated words and numbers.
const LeastMasked = 8

const (
	// maxPattern is the length of the longest pattern. Longer values are split, so the context that
	// a ranged read needs does not depend on them.
	maxPattern = 64
	// leastDecoded is the length of the shortest pattern: decoding removes quotes and backslashes.
	leastDecoded = 4
	// leastCut is the minimum length of a value's prefix that is masked at the end of a growing
	// text.
	leastCut = 4
	// maxSpan is the maximum length of text that one pattern can cover, including escapes and line
	// breaks.
	maxSpan = 32 * maxPattern
)

// Mask hides values in text, whether they are literal, escaped (see decoder) or in base64. It reads
// the text once, however many values there are. The zero Mask hides nothing. A Mask is safe for
// concurrent use.
type Mask struct {
	patterns *automaton
	words    *[]string // a pointer keeps masks comparable
	keys     bool
	python   bool // see ForPython
}

// NewMask returns a mask for values, for each of their lines, and for the strings in values that
// are JSON documents. It hides a value that is shorter than LeastMasked only as a whole word, and
// only if CanMask accepts it.
func NewMask(values []string) Mask {
	set := patternSet{}
	for _, v := range values {
		set.addValue(v)
		var document any
		if json.Unmarshal([]byte(v), &document) == nil {
			set.addStrings(document)
		}
	}
	var m Mask
	if len(set) > 0 {
		m.patterns = newAutomaton(slices.Sorted(maps.Keys(set)))
	}
	if words := shortWords(values); len(words) > 0 {
		m.words = &words
	}
	return m
}

// WithKeys returns a mask that also hides keys of known forms, and the values of names such as
// api_key in a dump of a config.
func (m Mask) WithKeys() Mask {
	m.keys = true
	return m
}

// ForPython returns a mask for source code that must still run. A value without quotes is a name or
// a type there, as in password: SecretStr, unless it looks generated.
func (m Mask) ForPython() Mask {
	m.python = true
	return m
}

// ForBinary returns a mask without the short values and the keys. In a checkpoint they would match
// by chance, and corrupt it.
func (m Mask) ForBinary() Mask { return Mask{patterns: m.patterns} }

type patternSet map[string]struct{}

func (set patternSet) addStrings(document any) {
	switch x := document.(type) {
	case string:
		set.addValue(x)
	case []any:
		for _, item := range x {
			set.addStrings(item)
		}
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(x)) {
			set.addStrings(x[key])
		}
	}
}

func (set patternSet) addValue(v string) {
	v = strings.TrimSpace(v)
	if len(v) < LeastMasked {
		return
	}
	set.addText(v)
	for line := range strings.Lines(v) {
		line = strings.TrimSpace(line)
		if len(line) >= LeastMasked && !strings.HasPrefix(line, "-----") {
			set.addText(line)
		}
	}
	// Base64 depends on the value's offset in the encoded data, modulo 3. The characters at both
	// ends also depend on the neighboring bytes, unless the data ends with the value.
	for offset := range 3 {
		data := append(make([]byte, offset), v...)
		for _, encoding := range []*base64.Encoding{base64.RawStdEncoding, base64.RawURLEncoding} {
			text := encoding.EncodeToString(data)
			first := (offset*8 + 5) / 6
			set.add(text[first:])
			set.add(text[first : len(data)*8/6])
		}
	}
}

// addText adds text and the decoded versions of its escaped forms.
func (set patternSet) addText(text string) {
	set.add(text)
	set.add(decoded(text))
	set.add(decoded(strings.ReplaceAll(text, " ", "+")))
	if entities := html.EscapeString(text); entities != text {
		set.add(decoded(entities))
		set.add(decoded(strings.NewReplacer("&#34;", "&quot;", "&#39;", "&#x27;").Replace(entities)))
	}
}

// add adds a pattern in pieces. They overlap, so that a text which ends inside a long value always
// ends at least LeastMasked bytes into a piece.
func (set patternSet) add(pattern string) {
	if len(pattern) < leastDecoded {
		return
	}
	for at := 0; at+maxPattern < len(pattern); at += maxPattern - LeastMasked {
		set[pattern[at:at+maxPattern]] = struct{}{}
	}
	set[pattern[max(0, len(pattern)-maxPattern):]] = struct{}{}
}

// Reach returns how many bytes of context before and after a part of a text must be masked with it
// to hide values that cross its boundaries. It is 0 for a mask that hides nothing.
func (m Mask) Reach() int {
	switch {
	case m.keys:
		return keyReach
	case m == Mask{}:
		return 0
	}
	return maxSpan + maxEscape
}

// Size returns the approximate memory use of the mask in bytes.
func (m Mask) Size() int {
	if m.patterns == nil {
		return 0
	}
	return m.patterns.size()
}

// Contains reports whether text contains one of the values.
func (m Mask) Contains(text []byte) bool { return len(m.find(text, false)) > 0 }

// Text returns text with *** in place of the values.
func (m Mask) Text(text string) string {
	var b strings.Builder
	done := 0
	for _, s := range m.find([]byte(text), false) {
		b.WriteString(text[done:s.From])
		b.WriteString("***")
		done = s.To
	}
	return b.String() + text[done:]
}

// InPlace overwrites the values with asterisks, preserving offsets and line breaks. The text may
// continue, so a prefix of a value at its end is hidden too.
func (m Mask) InPlace(text []byte) { overwrite(text, m.find(text, true)) }

// InPlaceFinal is like InPlace for a text that does not continue: it masks only complete values.
func (m Mask) InPlaceFinal(text []byte) { overwrite(text, m.find(text, false)) }

func overwrite(text []byte, found spans) {
	for _, s := range found {
		for i := s.From; i < s.To; i++ {
			if text[i] != '\n' && text[i] != '\r' {
				text[i] = '*'
			}
		}
	}
}

// spans are sorted and disjoint.
type spans []Found

// add merges in a span that ends after the start of every other span.
func (all *spans) add(from, to int) {
	kept := *all
	for len(kept) > 0 && kept[len(kept)-1].To > from {
		last := kept[len(kept)-1]
		from = min(from, last.From)
		to = max(to, last.To)
		kept = kept[:len(kept)-1]
	}
	*all = append(kept, Found{From: from, To: to})
}

// find returns the spans of text that the mask hides.
func (m Mask) find(text []byte, growing bool) spans {
	found := m.findPatterns(text, growing)
	if m.words != nil {
		for _, word := range *m.words {
			found = appendWord(found, text, []byte(word), growing)
		}
	}
	if m.keys {
		isSecret := func(s setting) bool { return s.isLeaked() && (!m.python || s.quoted || isGenerated(s.value())) }
		found = append(found, keysIn(text, growing, isSecret)...)
	}
	return Apart(found)
}

func (m Mask) findPatterns(text []byte, growing bool) spans {
	if m.patterns == nil || len(text) == 0 {
		return nil
	}
	s := scan{automaton: m.patterns}
	d := decoder{text: text}
	for at := 0; at < len(text); {
		if s.literal == 0 && s.decoded == 0 && !d.indent {
			at = s.skip(text, at)
		}
		if b := text[at]; s.literal == s.decoded && !d.indent && isPlain(b) {
			s.decoded = s.next(s.decoded, b) // the usual case: one step serves both states
			s.literal = s.decoded
			s.noteStart(at)
			if s.match[s.decoded] > 0 {
				s.matchLiteral(at + 1)
				s.matchDecoded(at + 1)
			}
			at++
			continue
		}
		if growing && d.endsInEscape(at) {
			s.matchPrefix(s.decodedPrefix(), leastCut, len(text))
		}
		out, end := d.next(at)
		for i := at; i < end; i++ {
			s.literal = s.next(s.literal, text[i])
			s.matchLiteral(i + 1)
		}
		for _, b := range out {
			s.decoded = s.next(s.decoded, b)
			s.noteStart(at)
			s.matchDecoded(end)
		}
		at = end
	}
	if growing {
		least := leastCut
		if text[len(text)-1] == '\n' { // most lines are complete, and few values are wrapped
			least = LeastMasked
		}
		n := int(s.depth[s.literal])
		s.matchPrefix(prefix{n, len(text) - n}, least, len(text))
		s.matchPrefix(s.decodedPrefix(), least, len(text))
	}
	return s.found
}

// scan runs the automaton over the literal and the decoded text in parallel. The literal state is
// needed because the text before a value can turn its first bytes into an escape.
type scan struct {
	*automaton
	literal, decoded state
	starts           [maxPattern]int // ring of the text offsets of the latest decoded bytes
	count            uint            // of decoded bytes
	found            spans
}

func (s *scan) noteStart(offset int) {
	s.starts[s.count%maxPattern] = offset
	s.count++
}

// start returns the offset in the text of the last n decoded bytes.
func (s *scan) start(n uint8) int { return s.starts[(s.count-uint(n))%maxPattern] }

func (s *scan) matchLiteral(end int) {
	if n := int(s.match[s.literal]); n >= LeastMasked {
		s.found.add(end-n, end)
	}
}

func (s *scan) matchDecoded(end int) {
	if n := s.match[s.decoded]; n > 0 {
		if from := s.start(n); end-from >= LeastMasked && end-from <= maxSpan {
			s.found.add(from, end)
		}
	}
}

// prefix is a partial match of a pattern: its length and its offset in the text.
type prefix struct{ length, from int }

func (s *scan) decodedPrefix() prefix {
	return prefix{int(s.depth[s.decoded]), s.start(s.depth[s.decoded])}
}

func (s *scan) matchPrefix(p prefix, least, end int) {
	if p.length >= least && end-p.from <= maxSpan {
		s.found.add(p.from, end)
	}
}
