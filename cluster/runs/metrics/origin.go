package metrics

import (
	"bytes"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/fsm"
)

// feed passes the next bytes to the reader. The output goes line by line, so that a value belongs
// to the line during which the reader emits it.
func (s *source) feed(data []byte, sink formats.Sink) {
	if s.File != outputFile {
		s.reader.Feed(data, sink)
		return
	}
	for line := range bytes.Lines(data) {
		if !s.line.Partial {
			s.line.Number++
			s.lineStart = s.line.End
		}
		s.line.End += int64(len(line))
		s.line.Partial = line[len(line)-1] != '\n'
		s.reader.Feed(line, sink)
	}
}

// noteLine records the line of a point that is about to become an extreme of the series.
func (k *key) noteLine(p formats.Point) {
	if !formats.Finite(p.Value) {
		return
	}
	if k.All.Finite == 0 || p.Value < k.All.Min {
		k.MinLine = p.Line
	}
	if k.All.Finite == 0 || p.Value > k.All.Max {
		k.MaxLine = p.Line
	}
}

// extreme is the minimum or maximum that one file has of a series.
type extreme struct {
	Value   float64            `json:"value"`
	Attempt int                `json:"attempt"`
	File    string             `json:"file"`
	Line    formats.OutputLine `json:"line,omitzero"`
}

// SourceOf returns where a series has its first value at a step, which must be an extreme. The line
// is unknown if the series was cut before the extreme of its file.
func (r *Run) SourceOf(s *Series, step, value float64) fsm.RowSource {
	r.mu.RLock()
	defer r.mu.RUnlock()
	source := fsm.RowSource{File: s.File}
	curve := (&curveReader{run: r}).curve(s, clock.latest)
	for _, x := range s.spans {
		source.Attempt = x.Attempt
		source.File = x.File
		if curve.At(x.N-1).Step >= step {
			break
		}
		curve = curve.From(x.N)
	}
	for _, x := range s.extremes {
		if x.Value == value && x.Attempt == source.Attempt {
			source.File = x.File
			source.Line = x.Line.Number
			source.End = x.Line.End
			break
		}
	}
	if output := r.selection.Output; output.File != "" && source.File == outputFile {
		source.Line, source.End = 0, 0 // they count from the beginning of the selection
		if output.File != runs.Output {
			source.File = output.File
		}
	}
	return source
}
