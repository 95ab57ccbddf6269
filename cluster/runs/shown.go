package runs

import (
	"bytes"
	"regexp"
	"sync"
)

// escapes matches terminal escape sequences, such as colors, titles and links.
var escapes = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\x1b(?:\[[0-?]*[ -/]*[@-~]|\][^\x07\x1b]*(?:\x07|\x1b\\)?|[ -/]*[0-~])`)
})

// LongLine is how many bytes at the end of a line are examined. Progress bars write megabytes into
// one line.
const LongLine = 64 << 10

// ShownLine returns the text that a terminal would finally display for a line. The web UI follows
// the same rule (ui/src/log/line.ts).
func ShownLine(line []byte) []byte {
	line = line[max(0, len(line)-LongLine):]
	line = withoutEscapes(line)
	for bytes.IndexByte(line, '\r') >= 0 {
		i := bytes.LastIndexByte(line, '\r')
		if len(bytes.TrimSpace(line[i+1:])) > 0 {
			return line[i+1:]
		}
		line = line[:i]
	}
	return line
}

// withoutEscapes removes escape sequences. Color codes, which are frequent in long output, are
// matched without the regular expression, because it is ten times slower.
func withoutEscapes(line []byte) []byte {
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
		} else if place := escapes().FindIndex(line); place != nil && place[0] == 0 {
			line = line[place[1]:]
		} else {
			out = append(out, line[0])
			line = line[1:]
		}
		at = bytes.IndexByte(line, 0x1b)
	}
	return append(out, line...)
}
