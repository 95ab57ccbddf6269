package credential

import (
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// decoder normalizes the ways in which programs quote text: JSON, Python's repr, shell quoting,
// percent-encoding, wrapped lines, colors, and any nesting of these. It does not know which of them
// a text uses, so it is lossy: it undoes every escape and drops all quotes, backslashes, dollar
// signs, line breaks and indentation. A value and its quoted forms decode to the same bytes.
type decoder struct {
	text   []byte
	indent bool // only blanks since the last line break
	buf    [utf8.UTFMax]byte
}

// maxEscape bounds the length of an escape in the text.
const maxEscape = 128

const escapeByte = 0x1b

func decoded(text string) string {
	var b strings.Builder
	d := decoder{text: []byte(text)}
	for at := 0; at < len(text); {
		var out []byte
		out, at = d.next(at)
		b.Write(out)
	}
	return b.String()
}

// isPlain reports whether b decodes to itself, unless it is indentation.
func isPlain(b byte) bool {
	return (b > '\'' && b < utf8.RuneSelf && b != '\\') || b == ' '
}

// affectsNext has the bytes that change how the following ones are decoded.
var affectsNext = setOf("\\%\x1b\r\n")

// foldHigh clears bit 6 of a high byte. \xe9 is a byte in some languages and U+00E9 in others; the
// two become equal when UTF-8's prefixes for Latin-1, then 0x82 and 0x83, are dropped too.
func foldHigh(b byte) byte {
	if b >= 0xc0 {
		return b &^ 0x40
	}
	return b
}

// next decodes the byte or escape at an offset. The result is valid until the next call.
func (d *decoder) next(at int) (out []byte, end int) {
	if end := d.colour(at); end > at {
		return nil, end
	}
	b, end := d.byteAt(at)
	raw := append(d.buf[:0], b)
	if b == '\\' {
		raw, end = d.escape(end)
	}
	out = d.buf[:0]
	for _, b := range raw {
		switch b = foldHigh(b); {
		case b == '\n' || b == '\r':
			d.indent = true
		case b == '\\' || b == '"' || b == '\'' || b == '$' || b == 0x82 || b == 0x83:
		case d.indent && (b == ' ' || b == '\t'):
		default:
			out = append(out, b)
			d.indent = false
		}
	}
	return out, end
}

// colour returns the end of the terminal color sequence at an offset, or the offset itself if there
// is none.
func (d *decoder) colour(at int) int {
	if d.text[at] != escapeByte || at+1 == len(d.text) || d.text[at+1] != '[' {
		return at
	}
	for i := at + 2; i < min(len(d.text), at+maxEscape); i++ {
		if b := d.text[i]; b == 'm' {
			return i + 1
		} else if b < '0' || b > ';' {
			break
		}
	}
	return at
}

// byteAt returns the byte at an offset, with up to four levels of percent-encoding undone. It
// returns 0 at the end of the text.
func (d *decoder) byteAt(at int) (b byte, end int) {
	if at >= len(d.text) {
		return 0, at
	}
	b = d.text[at]
	end = at + 1
	for level := 0; level < 4 && b == '%' && end+1 < len(d.text); level++ {
		high, low := digit(d.text[end]), digit(d.text[end+1])
		if high >= 16 || low >= 16 {
			break
		}
		b = high<<4 | low
		end += 2
	}
	return b, end
}

// escape decodes the sequence after a backslash. It consumes nothing if that is not a valid escape.
func (d *decoder) escape(at int) (out []byte, end int) {
	b, end := d.byteAt(at)
	if i := strings.IndexByte("abeEfnrtv", b); i >= 0 {
		return append(d.buf[:0], "\a\b\x1b\x1b\f\n\r\t\v"[i]), end
	}
	n := rune(-1)
	switch b {
	case 'x':
		n, end = d.number(end, 2, 16)
	case '0', '1', '2', '3':
		n, end = d.number(at, 3, 8)
	case 'U':
		n, end = d.number(end, 8, 16)
	case 'u':
		n, end = d.number(end, 4, 16)
		if utf16.IsSurrogate(n) {
			n, end = d.surrogatePair(n, end)
		}
	}
	switch {
	case n < 0:
		return nil, at
	case b == 'u' || b == 'U':
		return utf8.AppendRune(d.buf[:0], n), end
	}
	return append(d.buf[:0], byte(n)), end
}

// surrogatePair combines the first half of a UTF-16 pair with the escape at an offset.
func (d *decoder) surrogatePair(first rune, at int) (r rune, end int) {
	b, end := d.byteAt(at)
	for slashes := 0; b == '\\' && slashes < 8; slashes++ {
		b, end = d.byteAt(end)
	}
	if second, end := d.number(end, 4, 16); b == 'u' && utf16.IsSurrogate(second) {
		return utf16.DecodeRune(first, second), end
	}
	return first, at
}

// number parses exactly the given number of digits. The result is negative if they are missing.
func (d *decoder) number(at, digits int, base byte) (n rune, end int) {
	if at+digits > len(d.text) {
		return -1, at
	}
	for _, b := range d.text[at : at+digits] {
		if digit(b) >= base {
			return -1, at
		}
		n = n*rune(base) + rune(digit(b))
	}
	return n, at + digits
}

// endsInEscape reports whether the text may end in the middle of an escape that starts at an
// offset.
func (d *decoder) endsInEscape(at int) bool {
	rest := d.text[at:]
	if len(rest) > maxEscape/4 || (rest[0] != '\\' && rest[0] != '%') {
		return false
	}
	for _, b := range rest {
		if digit(b) >= 16 && strings.IndexByte(`\%xuU`, b) < 0 {
			return false
		}
	}
	return true
}

// digit returns the value of a hexadecimal digit, or 16 for any other byte.
func digit(b byte) byte {
	switch {
	case b >= '0' && b <= '9':
		return b - '0'
	case b|0x20 >= 'a' && b|0x20 <= 'f':
		return (b | 0x20) - 'a' + 10
	}
	return 16
}
