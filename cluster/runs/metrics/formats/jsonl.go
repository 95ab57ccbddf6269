package formats

import (
	"bytes"
	"encoding/json"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/deveronica/cvlab/fsm/message"
)

// jsonReader reads one object a line: numbers are values, objects in it are joined with a slash,
// the rest is left out. A file that is one value over several lines is read by its shape.
type jsonReader struct {
	lineReader
	// strict is for files that may also be settings: without a step they are curves only if all
	// their names are results.
	strict bool

	odd int // rows without a step before the first with one

	document []byte // a value that goes on over several lines
	depth    depth
	open     bool
}

func newJSONReader(file string, strict bool) *jsonReader {
	r := &jsonReader{strict: strict}
	r.lineReader = lineReader{notes: notes{file: file}, line: r.read}
	return r
}

func (r *jsonReader) read(line []byte, sink Sink) {
	trimmed := bytes.TrimSpace(line)
	if len(trimmed) == 0 || bytes.IndexByte(trimmed, 0) >= 0 || r.kind == KindThings {
		return
	}
	var object map[string]any
	mayBeRecord := trimmed[0] == '{' && (!r.open || (line[0] == '{' && r.document[0] == '{'))
	if mayBeRecord && parse(trimmed, &object) {
		r.document = nil // a damaged line before it was no document
		r.open = false
		r.whole(object, sink)
		return
	}
	if r.open || (r.norm.Rows == 0 && (trimmed[0] == '{' || trimmed[0] == '[')) {
		r.more(trimmed, sink)
		return
	}
	if trimmed[0] == '{' || (r.norm.Rows > 0 && !parse(trimmed, new(any))) {
		r.notes.add(r.text.n, message.New("metrics.not_json", "file", r.notes.file, "line", r.text.n))
	}
}

// parse reads JSON, also as Python writes it.
func parse(text []byte, to any) bool {
	text = Legible(text)
	return json.Unmarshal(text, to) == nil || json.Unmarshal(quoteWords(text), to) == nil
}

// object reads one row.
func (r *jsonReader) object(object map[string]any, sink Sink) {
	n := &r.norm
	if seed, is := object["seed"].(float64); is {
		n.noteRepetition(n.Label("seed"), seed)
	}
	delete(object, "seed")
	n.object("", object, 0)
	if r.strict && n.Rows == 0 && n.counter() == nil {
		var names []string
		for k, v := range object {
			if _, is := v.(float64); is {
				names = append(names, k)
			}
		}
		if kindOf(names) != KindCurves {
			r.odd++
			if r.odd > maxHeld { // the first rows may describe the machine
				r.kind = KindThings
			}
			n.discard()
			return
		}
	}
	n.Emit(sink)
}

// textOrWord matches the texts of JSON, and the numbers that Python writes although JSON has no
// word for them.
var textOrWord = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`"(?:[^"\\]|\\.)*"|NaN|-?Infinity`) })

func quoteWords(line []byte) []byte {
	return textOrWord().ReplaceAllFunc(line, func(found []byte) []byte {
		if found[0] == '"' {
			return found
		}
		return slices.Concat([]byte{'"'}, found, []byte{'"'})
	})
}

// maxDepth is how deep objects may lie in each other.
const maxDepth = 8

// object adds decoded JSON to the current record. The names of nested objects are joined by
// slashes.
func (n *Normalizer) object(prefix string, object map[string]any, depth int) {
	for _, k := range slices.Sorted(maps.Keys(object)) { // so that MaxKeys always admits the same keys
		switch v := object[k].(type) {
		case map[string]any:
			if depth < maxDepth {
				n.object(prefix+k+"/", v, depth+1)
			}
		case []any:
			if names := cocoNames(); len(v) == len(names) && strings.Contains(prefix+k, "coco_eval") {
				for i, name := range names {
					n.scalar(n.Label(prefix+k+"/"+name), v[i])
				}
			}
		default:
			n.scalar(n.Label(prefix+k), v)
		}
	}
}

func (n *Normalizer) scalar(l *Label, v any) {
	switch v := v.(type) {
	case float64:
		n.Number(l, Tidy(v))
	case bool:
		n.text(l, strconv.AppendBool(nil, v), false)
	case string:
		// A quoted integer is usually an ID, unless it is a counter, a time or a result.
		_, err := strconv.Atoi(v)
		isCounterOrResult := l.rank > 0 || l.wall || l.result
		if v != "" && (err != nil || isCounterOrResult || n.Keys.Known[n.Key(n.Split, l.name)]) {
			n.text(l, []byte(v), false)
		}
	case nil:
		n.Data = append(n.Data, Datum{Label: l, Value: math.NaN(), null: true})
	}
}

// cocoNames are what COCO's evaluation gives, in its order; DETR writes it as a list.
func cocoNames() []string {
	return []string{"AP", "AP50", "AP75", "APs", "APm", "APl", "AR1", "AR10", "AR100", "ARs", "ARm", "ARl"}
}
