package metrics

import (
	"bytes"
	"encoding/json"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/deveronica/cvlab/fsm/message"
)

// jsonReader reads one object a line: numbers are values, objects in it are joined with a slash, the rest is left out. A file that is
// one value over several lines is read by its shape.
type jsonReader struct {
	lineReader
	// strict is for files that may also be settings: without a step they are curves only if all their names are results.
	strict bool

	inner inner
	nulls map[string]*nulls
	odd   int // rows without a step before the first with one

	document []byte // a value that goes on over several lines
	depth    depth
	open     bool
}

func newJSONReader(file string, strict bool) *jsonReader {
	r := &jsonReader{strict: strict, nulls: map[string]*nulls{}}
	r.lineReader = lineReader{notes: notes{file: file}, line: r.read}
	return r
}

func (r *jsonReader) read(line []byte, sink Sink) {
	trimmed := bytes.TrimSpace(line)
	if len(trimmed) == 0 || bytes.IndexByte(trimmed, 0) >= 0 || r.kind == things {
		return
	}
	var object map[string]any
	if trimmed[0] == '{' && (!r.open || line[0] == '{' && r.document[0] == '{') && parse(trimmed, &object) {
		r.document, r.open = nil, false // a damaged line before it was no document
		r.whole(object, sink)
		return
	}
	if r.open || r.rows == 0 && (trimmed[0] == '{' || trimmed[0] == '[') {
		r.more(trimmed, sink)
		return
	}
	if trimmed[0] == '{' || r.rows > 0 && !parse(trimmed, new(any)) {
		r.notes.add(r.text.n, message.New("metrics.not_json", "file", r.notes.file, "line", r.text.n))
	}
}

// parse reads JSON, also as Python writes it.
func parse(text []byte, to any) bool {
	text = legible(text)
	return json.Unmarshal(text, to) == nil || json.Unmarshal(quoteWords(text), to) == nil
}

// object reads one row.
func (r *jsonReader) object(object map[string]any, sink Sink) {
	p := Point{Step: float64(r.rows + 1), Wall: noTime(), Epoch: math.NaN()}
	if name, step, is := r.stepIn(object); is {
		p.Step = r.inner.step(object, name, step)
		for k := range object {
			if k == name || isCount(k) {
				delete(object, k)
			}
		}
	} else if r.rows == 0 && r.strict && kindOf(numbersIn(object)) != curves {
		if r.odd++; r.odd > maxHeld { // the first may tell of the machine
			r.kind = things
		}
		return
	}
	r.rows++
	for _, name := range wallNames() {
		var wall float64
		switch v := object[name].(type) {
		case float64:
			wall = dateOf(v)
		case string:
			wall = wallTime([]byte(v))
		default:
			continue
		}
		if !math.IsNaN(wall) {
			p.Wall = wall
			delete(object, name)
			break
		}
	}
	delete(object, "seed")
	r.values(partOf(object), object, p, sink, 0)
}

// stepIn finds what counts the rows.
func (r *jsonReader) stepIn(object map[string]any) (name string, step float64, is bool) {
	read := func(k string) (float64, bool) {
		switch v := object[k].(type) {
		case float64:
			return v, true
		case string:
			return stepOf([]byte(v), false)
		}
		return 0, false
	}
	names := countNames()
	const longest = 64 // of a name that counts, with blanks around it
	for _, k := range names {
		if v, ok := read(k); ok {
			return k, v, true
		}
	}
	best := len(names)
	for k := range object {
		if len(k) > longest {
			continue
		}
		if i := slices.Index(names, plainName(k)); i >= 0 && (i < best || i == best && k < name) {
			if v, ok := read(k); ok {
				best, name, step = i, k, v
			}
		}
	}
	return name, step, best < len(names)
}

// numbersIn lists the names of an object that have numbers.
func numbersIn(object map[string]any) []string {
	var names []string
	for k, v := range object {
		if _, is := v.(float64); is {
			names = append(names, k)
		}
	}
	return names
}

// partOf says of what a row tells, where it says so: a program that writes the loss of training and of validation under one name.
func partOf(object map[string]any) string {
	for _, name := range partNames() {
		if v, is := object[name].(string); is && isPart(v) {
			return strings.ToLower(v) + "/"
		}
	}
	return ""
}

// partNames are columns that say of which data a row tells.
func partNames() []string { return []string{"mode", "split", "phase", "stage", "subset"} }

// isPart says whether a word names a part of the data.
func isPart(word string) bool {
	return slices.Contains([]string{"train", "training", "val", "valid", "validation", "test", "testing", "eval", "dev"}, strings.ToLower(word))
}

// inner mends steps that begin anew in each epoch, as mmcv's log.json has them.
type inner struct {
	epoch, last, before float64
}

func (in *inner) step(object map[string]any, name string, step float64) float64 {
	epoch, is := object["epoch"].(float64)
	if !is || name != "iter" {
		return step
	}
	if epoch > in.epoch && step < in.last {
		in.before += in.last
	}
	in.epoch, in.last = epoch, step
	return in.before + step
}

// textOrWord matches the texts of JSON, and the numbers that Python writes although JSON has no word for them.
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

func (r *jsonReader) values(prefix string, object map[string]any, p Point, sink Sink, depth int) {
	for _, k := range slices.Sorted(maps.Keys(object)) { // which keys are let in must not depend on the map
		if nested, is := object[k].(map[string]any); is {
			if depth < maxDepth {
				r.values(prefix+k+"/", nested, p, sink, depth+1)
			}
			continue
		}
		r.value(prefix+k, object[k], p, sink)
	}
}

func (r *jsonReader) value(name string, v any, p Point, sink Sink) {
	switch v := v.(type) {
	case float64:
		p.Value = tidy(v)
	case bool:
		p.Value = 0
		if v {
			p.Value = 1
		}
	case string:
		// JSON has no word for NaN and infinities; the writers that need one use text. Other numbers are text by mistake.
		number, is := value([]byte(v), false)
		if !is || number == math.Trunc(number) && !math.IsInf(number, 0) {
			return
		}
		p.Value = number
	case nil:
		if n := r.nulls[name]; n == nil || !n.diverged() {
			return
		}
		p.Value = math.NaN()
	case []any:
		for i, of := range cocoNames() {
			if len(v) == len(cocoNames()) && strings.Contains(name, "coco_eval") {
				r.value(name+"/"+of, v[i], p, sink)
			}
		}
		return
	default:
		return
	}
	if !r.keys.allows(name) {
		return
	}
	if v != nil {
		if r.nulls[name] == nil {
			r.nulls[name] = &nulls{}
		}
		r.nulls[name].meet()
	}
	sink(name, p)
}

// cocoNames are what COCO's evaluation gives, in its order; DETR writes it as a list.
func cocoNames() []string {
	return []string{"AP", "AP50", "AP75", "APs", "APm", "APl", "AR1", "AR10", "AR100", "ARs", "ARm", "ARl"}
}

// nulls tells a NaN that was written as null from a value that is missing: where numbers follow a null, nulls are missing values.
type nulls struct{ some, sparse bool }

func (n *nulls) meet() { n.sparse = n.sparse || n.some }

func (n *nulls) diverged() bool {
	n.some = true
	return !n.sparse
}
