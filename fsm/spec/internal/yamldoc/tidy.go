package yamldoc

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/internal/lazyregexp"
	"github.com/deveronica/cvlab/fsm/spec/internal/usertext"
)

// Tidied returns text as its author sees it: look-alike characters from web pages, chat programs
// and editors are replaced with the YAML characters that they resemble. Nothing else changes, in
// particular nothing inside quotes. The notes describe the replacements. Text that needs none is
// returned unchanged.
func Tidied(text string) (string, []Problem) {
	odd := strings.ContainsFunc(text, isOdd)
	lost := strings.IndexRune(text, utf8.RuneError)
	isTidy := !odd && lost < 0 && !strings.Contains(text, "\t") && !strings.Contains(text, "```")
	if isTidy || checkText(text) != nil {
		return text, nil
	}
	_, broken := Load(text)
	t := tidier{}
	out := text
	if lost >= 0 {
		t.note(text, lost, message.New("config.lost_characters"))
	}
	if broken == nil && !odd {
		return text, t.notes
	}
	if broken != nil {
		out = t.withoutFences(out)
	}
	if odd { // twice, to handle text that only the first pass made valid YAML
		out = t.withoutOdd(t.withoutOdd(out))
	}
	if broken != nil {
		out = t.withoutTabIndents(out)
	}
	if _, err := Load(out); err != nil {
		return text, nil
	}
	return out, t.notes
}

// tidier records the first location of each kind of change.
type tidier struct {
	notes []Problem
}

func (t *tidier) note(text string, offset int, what message.Message) {
	for _, n := range t.notes {
		if n.Message.SameKind(what) {
			return
		}
	}
	t.notes = append(t.notes, placed(text, offset, Problem{Message: what}))
}

// isSpace matches spaces that YAML does not treat as whitespace. isInvisible matches zero-width
// characters.
func isSpace(r rune) bool { return r > 0x85 && unicode.Is(unicode.Zs, r) }

func isInvisible(r rune) bool {
	switch r {
	case '\u200b', '\u200c', '\u200d', '\u200e', '\u200f', '\u2060', '\ufeff', '\u00ad':
		return true
	}
	return false
}

func isFullWidth(r rune) bool { return r >= '！' && r <= '～' }

// IsCurly reports whether r is a typographic quote.
func IsCurly(r rune) bool { return strings.ContainsRune("“”„‟‘’‚‛", r) }

func isOdd(r rune) bool {
	if r < utf8.RuneSelf {
		return false
	}
	return isSpace(r) || isInvisible(r) || isFullWidth(r) || IsCurly(r) || r == '−'
}

// oddKey matches a key followed by a colon look-alike, or by a colon and a space look-alike.
var oddKey = lazyregexp.New(`^([A-Za-z_][A-Za-z0-9_.-]*)[\s\p{Zs}\x{200b}-\x{200f}\x{2060}\x{feff}]*(?:：|:[\p{Zs}\x{200b}-\x{200f}\x{2060}\x{feff}])`)

// withoutOdd replaces look-alike characters outside quotes with YAML's own, where those were
// intended.
func (t *tidier) withoutOdd(text string) string {
	var edits []usertext.Edit
	for _, p := range scan(text) {
		was := text[p.from:p.to]
		if !strings.ContainsFunc(was, isOdd) {
			continue
		}
		switch p.kind {
		case curlyText:
			if with := straightQuotes(was); with != was {
				t.note(text, p.from, message.New("config.read_quotes"))
				edits = append(edits, usertext.Edit{From: p.from, To: p.to, Text: with})
			}
		case plainText:
			if with := t.plain(text, p, was); with != was {
				edits = append(edits, usertext.Edit{From: p.from, To: p.to, Text: with})
			}
		}
	}
	if out, ok := usertext.ApplyEdits(text, edits); ok && len(edits) > 0 {
		return out
	}
	return text
}

func (t *tidier) plain(text string, p part, was string) string {
	if p.first || p.flow {
		if m := oddKey().FindStringSubmatchIndex(was); m != nil {
			t.noteFirst(text, p.from+m[3], was[m[3]:m[1]])
			value := strings.TrimLeftFunc(was[m[1]:], func(r rune) bool { return isSpace(r) || isInvisible(r) || r == ' ' })
			return was[:m[3]] + ": " + value // the second pass handles the value
		}
	}
	edge := func(r rune) bool { return isSpace(r) || isInvisible(r) || r == ' ' }
	with := strings.TrimFunc(was, edge)
	if with != was {
		lost := strings.TrimPrefix(was, with)
		if !strings.HasPrefix(was, with) {
			lost = was[:strings.Index(was, with)]
		}
		t.noteFirst(text, p.from+strings.Index(was, lost), lost)
	}
	if with == "" || !strings.ContainsFunc(with, isOdd) || strings.ContainsFunc(with, func(r rune) bool { return r > 0x7e && !isOdd(r) }) {
		return with // non-ASCII text, where these characters may be intended
	}
	if folded := fold(with); folded != with {
		t.noteFirst(text, p.from+strings.IndexFunc(was, isOdd), with)
		return folded
	}
	return with
}

// noteFirst adds a note for the first odd character in piece.
func (t *tidier) noteFirst(text string, offset int, piece string) {
	i := strings.IndexFunc(piece, isOdd)
	if i < 0 {
		return
	}
	c, _ := firstRune(piece[i:])
	switch r := []rune(c)[0]; {
	case isSpace(r):
		t.note(text, offset, message.New("config.read_space"))
	case isInvisible(r):
		t.note(text, offset, message.New("config.read_invisible"))
	case IsCurly(r):
		t.note(text, offset, message.New("config.read_quotes"))
	default:
		t.note(text, offset, message.New("config.read_character", "value", c, "as", fold(c)))
	}
}

// Call matches the start of a Python call.
var Call = lazyregexp.New(`^[A-Za-z_][A-Za-z0-9_.]*\s*\(`)

// fold replaces the odd characters in otherwise ASCII text with their ASCII equivalents.
// Typographic quotes are replaced only in a call, since they are legitimate in prose.
func fold(s string) string {
	plain := strings.Map(func(r rune) rune {
		switch {
		case isInvisible(r):
			return -1
		case isSpace(r):
			return ' '
		case isFullWidth(r):
			return r - '！' + '!'
		case r == '−':
			return '-'
		}
		return r
	}, s)
	if Call().MatchString(plain) {
		plain = strings.NewReplacer("“", `"`, "”", `"`, "„", `"`, "‟", `"`, "‘", "'", "’", "'", "‚", "'", "‛", "'").Replace(plain)
	}
	return plain
}

// straightQuotes replaces the typographic quotes around a string with YAML quotes.
func straightQuotes(s string) string {
	open, rest := firstRune(s)
	inner := strings.TrimRightFunc(rest, IsCurly)
	if strings.ContainsFunc(inner, IsCurly) {
		return s
	}
	if strings.Contains("‘‚’", open) {
		return "'" + strings.ReplaceAll(inner, "'", "''") + "'"
	}
	return DoubleQuoted(inner)
}

var fence = lazyregexp.New("^[ \t]*```")

// withoutFences comments out everything outside code fences, which preserves line numbers.
func (t *tidier) withoutFences(text string) string {
	if !strings.Contains(text, "```") {
		return text
	}
	lines := strings.SplitAfter(text, "\n")
	inside := false
	done := false
	first := -1
	at := 0
	for i, line := range lines {
		is := fence().MatchString(line)
		if is && first < 0 {
			first = at
		}
		at += len(line)
		if strings.TrimSpace(line) != "" && (is || !inside || done) {
			lines[i] = "# " + line
		}
		if is {
			done = done || inside
			inside = true
		}
	}
	if first < 0 {
		return text
	}
	t.note(text, first, message.New("config.read_fence"))
	return strings.Join(lines, "")
}

var leadingTabs = lazyregexp.New(`(?m)^ *\t[ \t]*`)

// withoutTabIndents converts tab indentation to spaces, if the data is the same regardless of the
// tab width.
func (t *tidier) withoutTabIndents(text string) string {
	if !strings.Contains(text, "\t") {
		return text
	}
	if _, err := Load(text); err == nil {
		return text
	}
	var first string
	var data *Value
	for _, width := range []int{2, 4, 8} {
		out := leadingTabs().ReplaceAllStringFunc(text, func(s string) string { return expandTabs(s, width) })
		root, err := Load(out)
		if err != nil || (data != nil && !equal(root, data)) {
			return text
		}
		if data == nil {
			first = out
			data = root
		}
	}
	t.note(text, leadingTabs().FindStringIndex(text)[0], message.New("config.read_tabs"))
	return first
}

func expandTabs(s string, width int) string {
	n := 0
	for _, c := range s {
		if c == '\t' {
			n += width - n%width
		} else {
			n++
		}
	}
	return strings.Repeat(" ", n)
}

// WithoutTabs replaces with a space each tab that PyYAML rejects but our library accepts: those
// outside quotes, comments and block scalars.
func WithoutTabs(text string) string {
	if !strings.Contains(text, "\t") {
		return text
	}
	var edits []usertext.Edit
	blanks := func(from, to int) {
		for i := from; i < to; i++ {
			if text[i] == '\t' {
				edits = append(edits, usertext.Edit{From: i, To: i + 1, Text: " "})
			}
		}
	}
	done := 0
	for _, p := range scan(text) {
		blanks(done, p.from)
		if p.kind == plainText || p.kind == curlyText {
			blanks(p.from, p.to)
		}
		done = p.to
	}
	blanks(done, len(text))
	out, ok := usertext.ApplyEdits(text, edits)
	if !ok || len(edits) == 0 {
		return text
	}
	was, err := Load(text)
	if err != nil {
		return text
	}
	if now, err := Load(out); err != nil || !equal(now, blanked(was)) {
		return text
	}
	return out
}

// blanked returns a copy of v with the tabs in plain scalars replaced by spaces.
func blanked(v *Value) *Value {
	out := *v
	if v.Plain {
		out.Text = strings.ReplaceAll(v.Text, "\t", " ")
	}
	out.Items, out.Pairs = nil, nil
	for _, item := range v.Items {
		out.Items = append(out.Items, blanked(item))
	}
	for _, p := range v.Pairs {
		key := *p.Key
		if IsPlain(&key) {
			key.Value = strings.ReplaceAll(key.Value, "\t", " ")
		}
		out.Pairs = append(out.Pairs, &Pair{Key: &key, Val: blanked(p.Val), merged: p.merged})
	}
	return &out
}
