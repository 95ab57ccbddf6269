package formats

import (
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
)

// Reader consumes a file's bytes in order.
type Reader interface {
	Feed(data []byte, sink Sink)
	// Flush parses any data after the last newline. The file must be complete.
	Flush(sink Sink)
	// Told returns the reader's findings about the file so far.
	Told() Findings
}

// Restarter is implemented by the readers of files to which several processes may append.
type Restarter interface {
	// Restart says that another process wrote what follows. Its steps are counted on their own.
	Restart()
}

// PieceSize is the number of bytes that a reader is fed at once, unless the file has no more.
const PieceSize = 256 << 10

// Findings holds a reader's findings about a file.
type Findings struct {
	Kind  Kind
	Rows  int
	Notes []Note
	// Dropped is the number of values dropped because the file has too many series.
	Dropped int
	// Long is the number of lines dropped because they are too long.
	Long int
	// Repeats is set if the rows of a file name several seeds or folds, since the last Restart.
	// Seeds holds the first of each.
	Repeats bool
	Seeds   []float64
	// FromZero is set if an output counts epochs from 0.
	FromZero bool
	// Forms describes the lines in which an output names the position of its training.
	Forms []string
	// Mistaken has the further forms that were recognized too late. The output must be read again.
	Mistaken []string
	// Placed is set if an output has mentioned a position, from which on more of its lines are
	// read.
	Placed bool
	// OnlyEvaluates is set if an output has results, and mentions an epoch without training.
	OnlyEvaluates bool
	Strides       Strides
}

// lineReader is the common part of the readers for line-based files.
type lineReader struct {
	text  textLines
	notes notes
	kind  Kind
	norm  Normalizer
	line  func(line []byte, sink Sink) // parses one line
}

// Feed consumes the next bytes of the file.
func (r *lineReader) Feed(data []byte, sink Sink) {
	r.text.feed(data, func(line []byte) { r.line(line, sink) })
}

// Flush parses any data after the last newline. The file must be complete.
func (r *lineReader) Flush(sink Sink) { r.text.flush(func(line []byte) { r.line(line, sink) }) }

// Restart implements Restarter.
func (r *lineReader) Restart() {
	r.norm.steps = StepCount{}
	r.norm.repeats = false
	r.norm.seeds = nil
	for _, l := range r.norm.labels {
		l.first = nil
	}
}

// Told implements reader.
func (r *lineReader) Told() Findings {
	return Findings{Kind: r.kind, Rows: r.norm.Rows, Notes: r.notes.list, Dropped: r.norm.Keys.Dropped, Long: r.text.lines.dropped, Repeats: r.norm.repeats, Seeds: r.norm.seeds}
}

// Kind classifies a file that contains numbers.
type Kind int

const (
	// KindCurves is a file with a step column, or with only known training metrics as columns.
	KindCurves Kind = iota
	// KindMaybe is a table without a step. It is a curve if it grows row by row, and a plain file
	// if it was written in one go.
	KindMaybe
	// KindThings is a table about images, samples or files.
	KindThings
)

// Note explains to the user why part of a file was not read as expected.
type Note struct {
	Line int             `json:"line"`
	Text message.Message `json:"text"` // with the arguments file and line
}

// maxNotes is the maximum number of notes per file. The first few are enough.
const maxNotes = 3

// notes collects the notes of one file.
type notes struct {
	file string
	list []Note
}

// add records a problem in a line, once for each kind of message.
func (n *notes) add(line int, text message.Message) {
	isKnown := slices.ContainsFunc(n.list, func(x Note) bool { return x.Text.SameKind(text) })
	if !isKnown && len(n.list) < maxNotes {
		n.list = append(n.list, Note{line, text})
	}
}

// kindOf classifies a table without a step by the names of its numeric columns.
func kindOf(names []string) Kind {
	if slices.ContainsFunc(names, identifies) {
		return KindThings
	}
	for _, name := range names {
		if name != "" && Worth(PlainName(name)) == Worthless {
			return KindMaybe
		}
	}
	return KindCurves
}

// identifies reports whether a column identifies the subject of a row, such as an image.
func identifies(name string) bool {
	name = PlainName(name)
	return slices.Contains([]string{"id", "index", "idx", "image", "img", "file", "filename", "path", "sample", "uid", "uuid", "name"}, name) ||
		slices.ContainsFunc([]string{"_id", "_idx", "_index", "_path", "_name", "_file"}, func(end string) bool { return strings.HasSuffix(name, end) }) ||
		slices.ContainsFunc([]string{"image_", "img_", "file_"}, func(begin string) bool { return strings.HasPrefix(name, begin) })
}
