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
	Value   float64    `json:"value"`
	Attempt int        `json:"attempt"`
	File    string     `json:"file"`
	Line    outputLine `json:"line,omitzero"`
}

// SourceOf returns where a series has its first value at a step, which must be an extreme. The line
// is unknown if the series was cut before the extreme of its file.
func (r *Run) SourceOf(s *Series, step, value float64) fsm.RowSource {
	r.mu.RLock()
	defer r.mu.RUnlock()
	source := fsm.RowSource{File: s.File}
	curve := (&curveReader{run: r, time: clock.latest}).curve(s)
	for _, x := range s.spans {
		source.Attempt, source.File = x.Attempt, x.File
		if curve.At(x.N-1).Step >= step {
			break
		}
		curve = curve.From(x.N)
	}
	for _, x := range s.extremes {
		if x.Value == value && x.Attempt == source.Attempt {
			source.File, source.Line, source.End = x.File, x.Line.Number, x.Line.End
			break
		}
	}
	return source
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
