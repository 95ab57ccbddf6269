package printed

import (
	"bytes"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/fsm/message"
)

// maxLineText is the number of bytes of a line that LastLine returns.
const maxLineText = 500

// LastLine returns the last line of some output as a terminal would leave it, without escape
// sequences and truncated.
func LastLine(output []byte) string {
	output = bytes.TrimSpace(output)
	line := output[bytes.LastIndexAny(output, "\r\n")+1:]
	return message.Clip(string(formats.Legible(bytes.TrimSpace(unstyled(line)))), maxLineText)
}
