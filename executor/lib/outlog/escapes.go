package outlog

import (
	"bytes"
	"regexp"
	"sync"
)

// escapes matches a leading terminal escape sequence, such as a color, a title or a link.
var escapes = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^\x1b(?:\[[0-?]*[ -/]*[@-~]|\][^\x07\x1b]*(?:\x07|\x1b\\)?|[ -/]*[0-~])`)
})

// WithoutEscapes removes terminal escape sequences. Color codes, which are frequent in long output,
// are matched without the regular expression, because it is ten times slower.
func WithoutEscapes(line []byte) []byte {
	at := bytes.IndexByte(line, 0x1b)
	if at < 0 {
		return line
	}
	out := make([]byte, 0, len(line))
	for at >= 0 {
		out = append(out, line[:at]...)
		line = line[at:]
		end := 2
		for end < len(line) && (line[end] >= '0' && line[end] <= ';') {
			end++
		}
		if end < len(line) && line[1] == '[' && line[end] == 'm' {
			line = line[end+1:]
		} else if place := escapes().FindIndex(line); place != nil {
			line = line[place[1]:]
		} else {
			out = append(out, line[0])
			line = line[1:]
		}
		at = bytes.IndexByte(line, 0x1b)
	}
	return append(out, line...)
}
