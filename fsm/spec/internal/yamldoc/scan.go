package yamldoc

import "strings"

// part is a span of text that YAML reads as one token. Parts of a plain scalar do not extend past
// the end of a line.
type part struct {
	kind     partKind
	from, to int
	// first is set if only indentation and dashes precede the part on its line, so it may be a key.
	first bool
	// flow is set if the part is inside brackets.
	flow bool
}

type partKind int

const (
	plainText partKind = iota
	quotedText
	curlyText // in typographic quotes, which YAML does not recognize
	blockText // a literal (|) or folded (>) scalar, including its header
	comment
)

// scan splits text into parts, which are separated by blanks, line breaks and YAML indicators. It
// looks only at the starts of lines and tokens, so it works on unparsable text but may be wrong on
// exotic YAML. Callers that edit text based on it must check the result.
func scan(text string) []part {
	s := scanner{text: text, i: len(text) - len(strings.TrimPrefix(text, ByteOrderMark))}
	for s.i < len(text) {
		s.line()
	}
	return s.parts
}

type scanner struct {
	text  string
	i     int
	flow  int  // open brackets
	fresh bool // a key or value may start here
	first bool
	// open is set if a plain scalar may continue on the next line, provided that line is indented
	// more than parent.
	open   bool
	parent int
	parts  []part
}

func isBlank(b byte) bool { return b == ' ' || b == '\t' }

// ends reports whether a line ends at an offset.
func (s *scanner) ends(i int) bool { return i >= len(s.text) || lineEnd(s.text[i:]) > 0 }

// splits reports whether the character at an offset makes the preceding character an indicator.
func (s *scanner) splits(i int) bool {
	return s.ends(i) || isBlank(s.text[i]) || (s.flow > 0 && strings.IndexByte(",[]{}", s.text[i]) >= 0)
}

func (s *scanner) add(kind partKind, from, to int) {
	s.parts = append(s.parts, part{kind: kind, from: from, to: to, first: s.first, flow: s.flow > 0})
	s.first = false
}

func (s *scanner) line() {
	begin := s.i
	for s.i < len(s.text) && isBlank(s.text[s.i]) {
		s.i++
	}
	if s.ends(s.i) {
		s.i += lineEnd(s.text[min(s.i, len(s.text)):])
		return
	}
	indent := s.i - begin
	if s.flow == 0 && (!s.open || indent <= s.parent) {
		s.fresh = true
		s.first = true
		s.open = false
		s.parent = indent - 1
	}
	if rest := s.text[s.i:]; indent == 0 && s.flow == 0 {
		switch {
		case (strings.HasPrefix(rest, "---") || strings.HasPrefix(rest, "...")) && s.splits(s.i+3):
			s.i += 3
		case rest[0] == '%':
			s.rest(comment)
		}
	}
	for !s.ends(s.i) {
		s.token(begin)
	}
	if s.i < len(s.text) {
		s.i += lineEnd(s.text[s.i:])
	}
}

// rest consumes the remainder of the line.
func (s *scanner) rest(kind partKind) {
	from := s.i
	for !s.ends(s.i) {
		s.i++
	}
	s.add(kind, from, s.i)
}

func (s *scanner) token(begin int) {
	switch c := s.text[s.i]; {
	case isBlank(c):
		s.i++
	case c == '#' && s.mayStartComment(begin):
		s.rest(comment)
	case c == ':' && (s.splits(s.i+1) || (s.flow > 0 && !s.open)):
		s.i++
		s.fresh = true
		s.open = false
	case s.flow > 0 && (c == ',' || c == ']' || c == '}'):
		s.i++
		s.fresh = c == ','
		s.open = false
		if c != ',' {
			s.flow--
		}
	case !s.fresh:
		s.plain()
	case c == '[' || c == '{':
		s.i++
		s.flow++
	case (c == '-' || c == '?') && s.splits(s.i+1):
		s.parent = s.i - begin
		s.i++
	case c == '&' || c == '!' || c == '*':
		for !s.splits(s.i) {
			s.i++
		}
	case c == '"' || c == '\'':
		s.quoted(c)
	case (c == '|' || c == '>') && s.flow == 0:
		s.block()
	default:
		if !s.curly() {
			s.plain()
		}
	}
}

// mayStartComment reports whether a # at the current position would start a comment.
func (s *scanner) mayStartComment(begin int) bool {
	return s.i == 0 || !s.open || isBlank(s.text[s.i-1]) || s.i == begin
}

// plain consumes an unquoted scalar, up to its end on this line.
func (s *scanner) plain() {
	from, end := s.i, s.i
	for !s.ends(s.i) {
		c := s.text[s.i]
		endsKey := c == ':' && s.splits(s.i+1)
		startsComment := c == '#' && s.i > from && isBlank(s.text[s.i-1])
		endsItem := s.flow > 0 && strings.IndexByte(",[]{}", c) >= 0
		if endsKey || startsComment || endsItem {
			break
		}
		s.i++
		if !isBlank(c) {
			end = s.i
		}
	}
	if s.i == from { // a character that is invalid here in YAML
		s.i++
		end = s.i
	}
	if s.first && !s.ends(s.i) && s.text[s.i] == ':' {
		s.parent = from - s.begin(from)
	}
	s.add(plainText, from, end)
	s.fresh = false
	s.open = true
}

// begin returns the start of the line that contains an offset.
func (s *scanner) begin(i int) int { return 1 + strings.LastIndexAny(s.text[:i], "\n\r") }

func (s *scanner) quoted(quote byte) {
	from := s.i
	if s.first {
		s.parent = from - s.begin(from)
	}
	s.i = (&Source{text: s.text}).quoteEnd(from, quote)
	s.add(quotedText, from, s.i)
	s.fresh, s.open = false, false
}

// curly consumes a string in typographic quotes, if it ends on this line and nothing else follows
// it.
func (s *scanner) curly() bool {
	for _, pair := range []struct{ open, closing string }{{"“„”", "”“"}, {"‘‚’", "’‘"}} {
		open, rest := firstRune(s.text[s.i:])
		if !strings.Contains(pair.open, open) {
			continue
		}
		n := strings.IndexAny(rest, pair.closing+"\n\r")
		if n < 0 || rest[n] == '\n' || rest[n] == '\r' {
			return false
		}
		end := s.i + len(open) + n + len("”")
		after := end
		for !s.ends(after) && isBlank(s.text[after]) {
			after++
		}
		if known := "#:"; !s.ends(after) {
			if s.flow > 0 {
				known = "#:,]}"
			}
			if strings.IndexByte(known, s.text[after]) < 0 {
				return false
			}
		}
		s.add(curlyText, s.i, end)
		s.i = end
		s.fresh = false
		s.open = false
		return true
	}
	return false
}

func firstRune(s string) (first, rest string) {
	for i := range s {
		if i > 0 {
			return s[:i], s[i:]
		}
	}
	return s, ""
}

// block consumes a literal or folded scalar with its header.
func (s *scanner) block() {
	from := s.i
	for !s.ends(s.i) && !isBlank(s.text[s.i]) {
		s.i++
	}
	s.add(blockText, from, s.i)
	for !s.ends(s.i) { // blanks and a comment
		if s.text[s.i] == '#' {
			s.rest(comment)
			break
		}
		s.i++
	}
	s.fresh, s.open = false, false
	indent := -1
	end := s.i
	for next := s.i; next < len(s.text); {
		next += lineEnd(s.text[next:])
		begin := next
		for next < len(s.text) && s.text[next] == ' ' {
			next++
		}
		have := next - begin
		if !s.ends(next) {
			if indent < 0 {
				indent = max(have, s.parent+1)
			}
			if have < indent {
				break
			}
		}
		for !s.ends(next) {
			next++
		}
		end = next
	}
	s.parts = append(s.parts, part{kind: blockText, from: s.i, to: end})
	s.i = end
}
