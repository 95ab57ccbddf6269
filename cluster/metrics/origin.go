package metrics

import (
	"bytes"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// outputLine locates a line of a run's output. Number counts from 1, and End is the offset after
// the part of the line that has been read.
type outputLine struct {
	Number int64 `json:"number"`
	End    int64 `json:"end"`

	partial bool // its newline has not been read
}

// feed passes the next bytes to the reader. The output goes line by line, so that a value belongs to
// the line during which the reader emits it.
func (s *source) feed(data []byte, sink Sink) {
	if s.File != outputFile {
		s.reader.Feed(data, sink)
		return
	}
	for line := range bytes.Lines(data) {
		if !s.line.partial {
			s.line.Number++
		}
		s.line.End += int64(len(line))
		s.line.partial = line[len(line)-1] != '\n'
		s.reader.Feed(line, sink)
	}
}

// noteLine records the line of a point that is about to become an extreme of the series.
func (k *key) noteLine(p Point) {
	if !finite(p.Value) {
		return
	}
	if k.All.Finite == 0 || p.Value < k.All.Min {
		k.MinLine = p.line
	}
	if k.All.Finite == 0 || p.Value > k.All.Max {
		k.MaxLine = p.line
	}
}

// extreme is the minimum or maximum that one file has of a series.
type extreme struct {
	value float64
	file  string
	line  outputLine
}

// SourceOf returns where a series has the given extreme value. The line is unknown if the series
// was cut before the extreme of its file.
func (s *Series) SourceOf(value float64) fsm.RowSource {
	for _, x := range s.extremes {
		if x.value == value {
			return fsm.RowSource{File: x.file, Line: x.line.Number, End: x.line.End}
		}
	}
	return fsm.RowSource{File: s.File}
}

// maxLineText is the number of bytes of a line that LastLine returns.
const maxLineText = 500

// LastLine returns the last line of some output as a terminal would leave it, without escape
// sequences and truncated.
func LastLine(output []byte) string {
	output = bytes.TrimSpace(output)
	line := output[bytes.LastIndexAny(output, "\r\n")+1:]
	return message.Clip(string(legible(bytes.TrimSpace(escapes().ReplaceAll(line, nil)))), maxLineText)
}
