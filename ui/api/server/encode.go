package server

import (
	"encoding"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/handler"
)

// This file writes experiments as encoding/json would, but faster: a page may ask for 10,000 of them each time it opens, and scripts submit
// thousands. A test compares the two.

var (
	queueWriter = sync.OnceValue(func() writer { return writerOf(reflect.TypeFor[api.Queue]()) })
	addedWriter = sync.OnceValue(func() writer { return writerOf(reflect.TypeFor[api.Added]()) })
)

// answerQueue writes a Queue.
func answerQueue(w http.ResponseWriter, q api.Queue) error {
	return answerExperiments(w, http.StatusOK, queueWriter(), &q, len(q.Experiments))
}

// answerAdded writes the answer to a submission.
func answerAdded(w http.ResponseWriter, added api.Added) error {
	return answerExperiments(w, http.StatusCreated, addedWriter(), &added, len(added.Experiments))
}

func answerExperiments(w http.ResponseWriter, status int, write writer, pointer any, experiments int) error {
	// The answer to one submission has its experiment twice, and often a warning.
	data, err := write(make([]byte, 0, 1024*experiments+3072), reflect.ValueOf(pointer).Elem())
	if err != nil {
		return err
	}
	return handler.AnswerJSON(w, status, data)
}

// writer appends a value to a text.
type writer func(b []byte, v reflect.Value) ([]byte, error)

// writerOf finds out, once for all rows, how to write a type. What is not known here is left to encoding/json.
func writerOf(t reflect.Type) writer {
	switch t {
	case reflect.TypeFor[time.Time]():
		return func(b []byte, v reflect.Value) ([]byte, error) {
			return append(as[time.Time](v).AppendFormat(append(b, '"'), time.RFC3339Nano), '"'), nil
		}
	case reflect.TypeFor[api.Number]():
		return func(b []byte, v reflect.Value) ([]byte, error) { return api.Number(v.Float()).Append(b), nil }
	case reflect.TypeFor[message.Message]():
		return func(b []byte, v reflect.Value) ([]byte, error) { return as[message.Message](v).AppendJSON(b), nil }
	case reflect.TypeFor[fsm.Priority]():
		return func(b []byte, v reflect.Value) ([]byte, error) {
			return appendText(b, fsm.Priority(v.Int()).String()), nil
		}
	case reflect.TypeFor[api.Params]():
		return appendParams
	}
	if t.Implements(reflect.TypeFor[json.Marshaler]()) || t.Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
		return marshal
	}
	switch t.Kind() {
	case reflect.String:
		return func(b []byte, v reflect.Value) ([]byte, error) { return appendText(b, v.String()), nil }
	case reflect.Int, reflect.Int64:
		return func(b []byte, v reflect.Value) ([]byte, error) { return strconv.AppendInt(b, v.Int(), 10), nil }
	case reflect.Uint64:
		return func(b []byte, v reflect.Value) ([]byte, error) { return strconv.AppendUint(b, v.Uint(), 10), nil }
	case reflect.Bool:
		return func(b []byte, v reflect.Value) ([]byte, error) { return strconv.AppendBool(b, v.Bool()), nil }
	case reflect.Pointer:
		return orNull(writePointer(writerOf(t.Elem())))
	case reflect.Slice:
		return orNull(writeList(writerOf(t.Elem())))
	case reflect.Map:
		return orNull(writeMap(writerOf(t.Elem())))
	case reflect.Struct:
		return writeStruct(t)
	}
	return marshal
}

// as gives a value as what it is, without a copy in memory of its own where there is one already.
func as[T any](v reflect.Value) T {
	if v.CanAddr() {
		return *v.Addr().Interface().(*T)
	}
	return v.Interface().(T)
}

func marshal(b []byte, v reflect.Value) ([]byte, error) {
	data, err := json.Marshal(v.Interface())
	if err != nil {
		return b, fmt.Errorf("encode answer: %w", err)
	}
	return append(b, data...), nil
}

func orNull(write writer) writer {
	return func(b []byte, v reflect.Value) ([]byte, error) {
		if v.IsNil() {
			return append(b, "null"...), nil
		}
		return write(b, v)
	}
}

func writePointer(elem writer) writer {
	return func(b []byte, v reflect.Value) ([]byte, error) { return elem(b, v.Elem()) }
}

func writeList(elem writer) writer {
	return func(b []byte, v reflect.Value) (_ []byte, err error) {
		b = append(b, '[')
		for i := range v.Len() {
			if i > 0 {
				b = append(b, ',')
			}
			if b, err = elem(b, v.Index(i)); err != nil {
				return b, err
			}
		}
		return append(b, ']'), nil
	}
}

// writeMap writes a map whose keys are texts, in their order.
func writeMap(elem writer) writer {
	return func(b []byte, v reflect.Value) (_ []byte, err error) {
		keys := v.MapKeys()
		slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
		b = append(b, '{')
		for i, key := range keys {
			if i > 0 {
				b = append(b, ',')
			}
			if b, err = elem(append(appendText(b, key.String()), ':'), v.MapIndex(key)); err != nil {
				return b, err
			}
		}
		return append(b, '}'), nil
	}
}

func writeStruct(t reflect.Type) writer {
	type field struct {
		begin string // its name
		index int
		omit  func(reflect.Value) bool // nil for one that is always written
		write writer
	}
	var fields []field
	for i := range t.NumField() {
		if name, options, _ := strings.Cut(t.Field(i).Tag.Get("json"), ","); name != "-" && t.Field(i).IsExported() {
			fields = append(fields, field{`"` + name + `":`, i, omitted(t.Field(i).Type, options), writerOf(t.Field(i).Type)})
		}
	}
	return func(b []byte, v reflect.Value) (_ []byte, err error) {
		next := byte('{')
		for i := range fields {
			f, value := &fields[i], v.Field(fields[i].index)
			if f.omit != nil && f.omit(value) {
				continue
			}
			if b, err = f.write(append(append(b, next), f.begin...), value); err != nil {
				return b, err
			}
			next = ','
		}
		if next == '{' {
			b = append(b, next)
		}
		return append(b, '}'), nil
	}
}

// omitted gives the test by which a field with these options is left out.
func omitted(t reflect.Type, options string) func(reflect.Value) bool {
	switch {
	case options == "omitempty" && (t.Kind() == reflect.Slice || t.Kind() == reflect.Map):
		return func(v reflect.Value) bool { return v.Len() == 0 }
	case options != "":
		return reflect.Value.IsZero
	}
	return nil
}

// simple says whether JSON writes the text as it is.
func simple(s string) bool {
	for i := range len(s) {
		if c := s[i]; c < ' ' || c >= 0x7f || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' {
			return false
		}
	}
	return true
}

func appendText(b []byte, s string) []byte {
	if simple(s) {
		return append(append(append(b, '"'), s...), '"')
	}
	data, _ := json.Marshal(s) // no text fails
	return append(b, data...)
}

// appendParams writes numbers as they are; encoding/json would look at each once more.
func appendParams(b []byte, v reflect.Value) ([]byte, error) {
	list := as[api.Params](v)
	if slices.ContainsFunc(list, func(p fsm.Param) bool { return !simple(p.Key) || !isNumber(p.Value) }) {
		return marshal(b, v)
	}
	b = append(b, '{')
	for i, p := range list {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(append(appendText(b, p.Key), ':'), p.Value...)
	}
	return append(b, '}'), nil
}

// isNumber says whether a JSON value is a number, or a word, without space around it.
func isNumber(v json.RawMessage) bool {
	for _, c := range v {
		if (c < '0' || c > '9') && (c < 'a' || c > 'z') && c != '.' && c != '-' && c != '+' && c != 'E' {
			return false
		}
	}
	return len(v) > 0
}
