package formats

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/metricname"
)

// tableReader reads a table with a header. Each row is a step, and an empty cell means no
// measurement. Step columns are recognized by name; every other numeric column is a series.
type tableReader struct {
	lineReader
	// strict is set for files that usually contain free text. They count as a table only if the
	// header has a step column, or only training results that include a loss.
	strict bool

	held  []heldLine // lines buffered until the header is known
	known bool       // the header is known
	sep   byte       // cell separator; ' ' for any run of whitespace
	comma bool       // the decimal separator may be a comma

	labels []*Label // by column; nil for a column without a name
	step   int      // step column; -1 to use the row number
	about  bool     // a column identifies the subject of a row
	last   string   // if so, the split and step of the previous row
	cells  [][]byte

	// In a long table, one column names the metric and another holds its value. -1 otherwise.
	nameAt, valueAt int

	// notedText is set after the note about a cell that is no number. A column may have a million
	// dates, and building a note for each is slow.
	notedText bool
}

// heldLine is a line that may be the header.
type heldLine struct {
	text    []byte
	cells   [len(separators)]int // by separator
	comment bool
}

// names returns the number of cells in the line that contain a letter.
func (h *heldLine) names(sep byte) (n int) {
	for _, c := range splitRow(nil, Legible(h.text), sep) {
		if bytes.ContainsFunc(c, unicode.IsLetter) {
			n++
		}
	}
	return n
}

// separators lists the possible cell separators. Space comes last, since names may contain it.
const separators = ",;\t| "

// maxHeld is the maximum number of lines that may precede a table.
const maxHeld = 30

func newTableReader(file string, strict bool) *tableReader {
	r := &tableReader{strict: strict, step: -1}
	r.lineReader = lineReader{notes: notes{file: file}, line: r.read}
	return r
}

func (r *tableReader) read(line []byte, sink Sink) {
	if r.kind == KindThings || len(bytes.Trim(line, " \t,;|")) == 0 || bytes.IndexByte(line, 0) >= 0 {
		return // spreadsheets write separators for empty rows
	}
	if !r.known && !r.begin(line) {
		return
	}
	if line[0] == '#' {
		return
	}
	r.cells = splitRow(r.cells[:0], line, r.sep)
	r.row(sink)
}

// row parses the cells of a row.
func (r *tableReader) row(sink Sink) {
	n := &r.norm
	valid := true
	for i, c := range r.cells[:min(len(r.cells), len(r.labels))] {
		l := r.labels[i]
		if i == r.valueAt && r.nameAt < len(r.cells) {
			if name := strings.TrimSpace(string(Legible(r.cells[r.nameAt]))); name != "" && !IsStep(name) {
				l = n.Label(name)
			}
		}
		if l == nil || n.text(l, c, r.comma) {
			continue
		}
		valid = valid && i != r.step
		startsWithDigit := c[0] >= '0' && c[0] <= '9'
		if startsWithDigit && !r.notedText && (l.result || l.heldOut) {
			r.notedText = true
			r.notes.add(r.text.n, message.New("metrics.no_number", "file", r.notes.file, "line", r.text.n, "column", clipped(l.name), "text", clipped(string(Legible(c)))))
		}
	}
	by := n.counter()
	lacksPosition := by == nil && (!n.counted || !n.evaluates())
	if r.step >= 0 && (!valid || lacksPosition) {
		n.discard()
		r.noStep()
		return
	}
	if r.about && by != nil {
		at := fmt.Sprint(n.Split, by.Value)
		if at == r.last {
			r.kind = KindThings // many images in one epoch
			return
		}
		r.last = at
	}
	n.Emit(sink)
}

// noStep handles a row without a valid step: the header of a restarted program, or a corrupt line.
func (r *tableReader) noStep() {
	for _, c := range r.cells {
		if _, is := ParseValue(c, r.comma); is {
			text := ""
			if r.step < len(r.cells) {
				text = clipped(string(Legible(r.cells[r.step])))
			}
			r.notes.add(r.text.n, message.New("metrics.no_step", "file", r.notes.file, "line", r.text.n, "text", text))
			return
		}
	}
	if names := namesOf(r.cells); slices.ContainsFunc(names, IsStep) {
		r.head(names)
	}
}

// begin buffers lines until the first numeric row and reports whether line is that row. The header
// is among the preceding lines.
func (r *tableReader) begin(line []byte) bool {
	comment := bytes.HasPrefix(line, []byte("#")) || bytes.HasPrefix(line, []byte("%")) || bytes.HasPrefix(line, []byte("//"))
	if comment {
		line = bytes.TrimLeft(line, "#%/ ")
	}
	if sep, is := bytes.CutPrefix(line, []byte("sep=")); is && len(sep) == 1 { // for Excel
		return false
	}
	header, sep := r.headerOf(line, comment)
	if header == nil && (comment || !numbersOnly(line)) {
		if len(r.held) < maxHeld {
			h := heldLine{text: slices.Clone(line), comment: comment}
			for i := range separators {
				h.cells[i] = len(splitRow(nil, line, separators[i]))
			}
			r.held = append(r.held, h)
		} else if r.strict {
			r.kind = KindThings
		}
		return false
	}
	r.known = true
	r.sep = sep
	r.comma = sep != ','
	if header == nil {
		r.kind = KindThings
		if !strings.Contains(strings.ToLower(r.notes.file), "pred") { // nobody expects a chart of predictions
			r.notes.add(r.text.n, message.New("metrics.no_header", "file", r.notes.file, "line", r.text.n))
		}
		return false
	}
	names := namesOf(splitRow(nil, Legible(header.text), sep))
	cells := splitRow(nil, line, sep)
	r.held = nil
	if len(names) == 1 && len(cells) == 2 && sep == ',' { // a single column with decimal commas
		r.sep = ';'
		r.comma = true
	} else if sep == ',' && len(bytes.Join(cells[min(len(names), len(cells)):], nil)) > 0 {
		r.kind = KindThings
		if !r.strict || numbersOnly(line) { // a plain log has commas too
			r.notes.add(r.text.n, message.New("metrics.more_cells", "file", r.notes.file, "line", r.text.n, "cells", len(cells), "names", len(names)))
		}
		return false
	}
	r.head(names)
	if r.step < 0 {
		named := false // each row describes a named item
		for i, c := range splitRow(nil, line, r.sep) {
			if _, is := ParseValue(c, r.comma); is || len(bytes.TrimSpace(c)) == 0 || i >= len(names) || names[i] == "" {
				continue
			}
			if r.labels[i].splits && splitOfCell(string(bytes.TrimSpace(c))) != "" {
				names[i] = ""
			} else {
				named = true
			}
		}
		r.kind = kindOf(names)
		if named && r.kind == KindCurves {
			r.kind = KindMaybe
		}
		if r.strict && (r.kind != KindCurves || !slices.ContainsFunc(names, metricname.IsLoss)) {
			r.kind = KindThings
		}
	}
	return r.kind != KindThings
}

// headerOf returns the header above a first numeric row, and the separator of both. It returns nil
// if line is not such a row.
func (r *tableReader) headerOf(line []byte, comment bool) (header *heldLine, sep byte) {
	if comment || len(r.held) == 0 {
		return nil, ','
	}
	for s := range separators {
		sep := separators[s]
		cells := splitRow(nil, line, sep)
		some := 0
		for _, c := range cells {
			if _, is := ParseValue(c, sep != ','); is {
				some++
			}
		}
		if some == 0 || len(cells) < 2 || (sep == ' ' && some < len(cells)) {
			continue
		}
		var best *heldLine
		most := 0 // names; title rows are padded, and units may be symbols
		for _, comments := range []bool{false, true} {
			for i := range r.held {
				h := &r.held[i]
				if comments { // the last one, closest to the numbers
					h = &r.held[len(r.held)-1-i]
				}
				if h.comment != comments || h.cells[s] != len(cells) {
					continue
				}
				if n := h.names(sep); n > most {
					best = h
					most = n
				}
			}
		}
		if best != nil {
			return best, sep
		}
	}
	// Rows may be shorter or longer than the header.
	h := &r.held[len(r.held)-1]
	best := byte(',')
	for _, sep := range []byte{';', '\t'} {
		if bytes.Count(h.text, []byte{sep}) > bytes.Count(h.text, []byte{best}) {
			best = sep
		}
	}
	for _, c := range splitRow(nil, line, best) {
		if _, is := ParseValue(c, best != ','); is || len(bytes.TrimSpace(c)) == 0 {
			return h, best
		}
	}
	return nil, ','
}

// numbersOnly reports whether a line contains only numbers and so cannot be a header.
func numbersOnly(line []byte) bool {
	words := bytes.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune(",;\t| \"", r) })
	return !slices.ContainsFunc(words, func(w []byte) bool {
		_, is := ParseValue(w, false)
		return !is
	})
}

func namesOf(cells [][]byte) []string {
	names, known := make([]string, len(cells)), make(map[string]bool, len(cells))
	for i, c := range cells {
		name := strings.TrimLeft(strings.Trim(string(c), " \t\u00a0\ufeff"), "# ")
		if inner, is := strings.CutPrefix(name, "'"); is && strings.HasSuffix(inner, "'") {
			name = strings.TrimSuffix(inner, "'")
		}
		names[i] = name
		for n := 1; name != "" && known[names[i]] && n < MaxKeys; n++ {
			names[i] = name + "." + strconv.Itoa(n) // as pandas does
		}
		known[names[i]] = true
	}
	return names
}

// head sets the column names.
func (r *tableReader) head(names []string) {
	r.labels = make([]*Label, len(names))
	r.step = -1
	r.about = slices.ContainsFunc(names, identifies)
	for i, name := range names {
		if name == "" {
			continue
		}
		l := r.norm.Label(name)
		l.shared = l.epoch // charts use it as the x-axis of every split
		r.labels[i] = l
		if l.rank > 0 && (r.step < 0 || l.rank < r.labels[r.step].rank) {
			r.step = i
		}
	}
	if first := PlainName(names[0]); r.step < 0 && slices.Contains([]string{"epochs", "iterations", "it", "round"}, first) {
		r.step = 0
		r.labels[0] = &Label{name: names[0], rank: 1, epoch: first == "epochs"}
	}
	r.nameAt = slices.IndexFunc(names, func(name string) bool {
		return slices.Contains([]string{"metric", "metric_name", "key", "variable"}, PlainName(name))
	})
	r.valueAt = slices.IndexFunc(names, func(name string) bool { return r.step >= 0 && r.nameAt >= 0 && PlainName(name) == "value" })
}

// clipped truncates text for quoting in a note.
func clipped(text string) string {
	const most = 40
	text = strings.ToValidUTF8(strings.TrimSpace(text), "\ufffd")
	if len(text) <= most {
		return text
	}
	cut := most
	for !utf8.RuneStart(text[cut]) {
		cut--
	}
	return text[:cut] + "…"
}
