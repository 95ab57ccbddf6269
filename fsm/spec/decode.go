package spec

import (
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode returns the text of a file without its byte order mark, converted from UTF-16 if the mark
// says so. Invalid UTF-8 is kept, for InvalidLine to find.
func Decode(data []byte) string {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), data) // neither decoder rejects input
	return string(text)
}

// InvalidLine returns the number of the first line that is not UTF-8, or 0. A NUL byte counts as
// invalid, because UTF-16 without a mark is otherwise valid UTF-8.
func InvalidLine(text string) int {
	for i, line := range strings.Split(text, "\n") {
		if !utf8.ValidString(line) || strings.Contains(line, "\x00") {
			return i + 1
		}
	}
	return 0
}
