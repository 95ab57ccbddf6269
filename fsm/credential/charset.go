package credential

import (
	"bytes"
	"strings"
)

// charset is a set of bytes.
type charset [256]bool

const (
	digitChars = "0123456789"
	upperChars = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	lowerChars = "abcdefghijklmnopqrstuvwxyz"
	alnumChars = digitChars + upperChars + lowerChars
	spaceChars = " \t\r\n\f\x00\x1b"
)

var (
	digits    = setOf(digitChars)
	upper     = setOf(upperChars)
	lower     = setOf(lowerChars)
	alnum     = setOf(alnumChars)
	wordBytes = setOf(alnumChars + "_")
	base64URL = setOf(alnumChars + "_-")
	base64Std = setOf(alnumChars + "+/=")
	nameBytes = setOf(alnumChars + "_-.")
	blanks    = setOf(" \t")
)

func setOf(chars string) *charset {
	var set charset
	for _, b := range []byte(chars) {
		set[b] = true
	}
	return &set
}

func allBut(chars string) *charset {
	set := setOf(chars)
	for b := range set {
		set[b] = !set[b]
	}
	return set
}

// end returns the end of the run of members that starts at an offset.
func (set *charset) end(text []byte, at int) int {
	for at < len(text) && set[text[at]] {
		at++
	}
	return at
}

// start returns the start of the run of members that ends at an offset.
func (set *charset) start(text []byte, at int) int {
	for at > 0 && set[text[at-1]] {
		at--
	}
	return at
}

func (set *charset) all(text []byte) bool { return set.end(text, 0) == len(text) }

func (set *charset) any(text []byte) bool {
	for _, b := range text {
		if set[b] {
			return true
		}
	}
	return false
}

// longest returns the length of the longest run of members.
func (set *charset) longest(text []byte) (n int) {
	for at := 0; at < len(text); at++ {
		from := at
		at = set.end(text, at)
		n = max(n, at-from)
	}
	return n
}

var colourBytes = setOf(digitChars + ";")

// startsWord reports whether a word can start at an offset. The letter or digit that ends an escape,
// as in \n, %3D or a color, belongs to no word.
func startsWord(text []byte, at int) bool {
	before := text[max(0, at-maxEscape):at]
	n := len(before)
	switch {
	case n == 0 || !wordBytes[before[n-1]]:
		return true
	case n >= 2 && before[n-2] == '\\':
		return strings.IndexByte("nrt", before[n-1]) >= 0
	case n >= 3 && before[n-3] == '%':
		return digit(before[n-2]) < 16 && digit(before[n-1]) < 16
	}
	return before[n-1] == 'm' && bytes.HasSuffix(before[:colourBytes.start(before, n-1)], []byte("\x1b["))
}
