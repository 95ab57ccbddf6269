package runs

import (
	"bytes"

	"github.com/deveronica/cvlab/executor/lib/outlog"
)

// LongLine is how many bytes at the end of a line are examined. Progress bars write megabytes into
// one line.
const LongLine = 64 << 10

// ShownLine returns the text that a terminal would finally display for a line. The web UI follows
// the same rule (ui/src/log/line.ts).
func ShownLine(line []byte) []byte {
	line = line[max(0, len(line)-LongLine):]
	line = outlog.WithoutEscapes(line)
	for bytes.IndexByte(line, '\r') >= 0 {
		i := bytes.LastIndexByte(line, '\r')
		if len(bytes.TrimSpace(line[i+1:])) > 0 {
			return line[i+1:]
		}
		line = line[:i]
	}
	return line
}
