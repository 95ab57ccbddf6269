package formats

import (
	"maps"
	"slices"

	"github.com/deveronica/cvlab/fsm/message"
)

// maxDocument is the maximum size of a multi-line JSON value, in bytes.
const maxDocument = 32 << 20

// depth tracks the nesting depth of JSON.
type depth struct {
	n               int
	quoted, escaped bool
}

func (d *depth) read(text []byte) {
	for _, c := range text {
		switch {
		case d.escaped:
			d.escaped = false
		case d.quoted:
			d.quoted = c != '"'
			d.escaped = c == '\\'
		case c == '"':
			d.quoted = true
		case c == '{' || c == '[':
			d.n++
		case c == '}' || c == ']':
			d.n--
		}
	}
}

// more appends a line to a multi-line value and parses the value once it is complete.
func (r *jsonReader) more(line []byte, sink Sink) {
	if !r.open {
		r.open = true
		r.document = nil
		r.depth = depth{}
	}
	r.document = append(append(r.document, line...), '\n')
	r.depth.read(line)
	if r.depth.n > 0 && len(r.document) < maxDocument {
		return
	}
	text := r.document
	r.document = nil
	r.open = false
	if len(text) >= maxDocument {
		r.kind = KindThings // the remaining lines are fragments of it
		r.notes.add(r.text.n, message.New("metrics.long_document", "file", r.notes.file, "limit", maxDocument>>20))
		return
	}
	var value any
	if !parse(text, &value) {
		r.notes.add(r.text.n, message.New("metrics.not_json", "file", r.notes.file, "line", r.text.n))
		return
	}
	r.whole(value, sink)
}

// whole reads a complete document: a list of rows; Hugging Face's trainer_state.json, which
// contains such a list; parallel lists of values, as in a Keras history; or a single row.
func (r *jsonReader) whole(value any, sink Sink) {
	object, is := value.(map[string]any)
	if !is {
		rows, _ := value.([]any)
		for _, row := range rows {
			if object, is := row.(map[string]any); is && r.kind != KindThings {
				r.object(object, sink)
			}
		}
		return
	}
	if rows, is := object["log_history"].([]any); is {
		r.whole(rows, sink)
		return
	}
	longest := 0
	for _, v := range object {
		if _, number := v.(float64); number { // a row that contains lists
			longest = 0
			break
		}
		if list, is := v.([]any); is && len(list) > 0 {
			if _, number := list[0].(float64); number {
				longest = max(longest, len(list))
			}
		}
	}
	if longest == 0 {
		r.object(object, sink)
		return
	}
	for i := range longest {
		row := map[string]any{}
		for _, k := range slices.Sorted(maps.Keys(object)) {
			if list, is := object[k].([]any); is && i < len(list) {
				row[k] = list[i]
			}
		}
		r.object(row, sink)
	}
}
