package term

import (
	"strings"
	"unicode/utf8"
)

// Plain makes somebody's text harmless for a terminal: no control character gets through, nor one
// that turns the direction of what follows.
func Plain(s string) string {
	return strings.Map(func(r rune) rune {
		if r == '\t' { // common in the output of trainings
			return ' '
		}
		isControl := r < ' ' || r == 0x7f || (r >= 0x80 && r < 0xa0)
		if isControl || turnsText(r) {
			return utf8.RuneError
		}
		return r
	}, s)
}

// turnsText knows the characters that make a line look like another one: line separators and
// changes of direction.
func turnsText(r rune) bool {
	separatesLines := r == 0x2028 || r == 0x2029
	changesDirection := (r >= 0x202a && r <= 0x202e) || (r >= 0x2066 && r <= 0x2069)
	return separatesLines || changesDirection
}

// PlainLines is plain for text that may have lines.
func PlainLines(s string) string {
	lines := strings.Split(s, "\n")
	for i, l := range lines {
		lines[i] = Plain(strings.ReplaceAll(strings.TrimSuffix(l, "\r"), "\t", "    "))
	}
	return strings.Join(lines, "\n")
}
