// Package fastjson reads JSON as encoding/json does, in less time. Reading JSON is most of the time of a start, of a submission and of a
// long list, so a faster library reads first. What that refuses, encoding/json reads again: it has written all that cvlab stores, and its errors
// say where the mistake is. Fuzz targets in fsm and ui/api compare the two.
package fastjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"reflect"

	segment "github.com/segmentio/encoding/json"
)

// Unmarshal is json.Unmarshal.
func Unmarshal(data []byte, v any) error {
	if segment.Unmarshal(data, v) == nil {
		return nil
	}
	return json.Unmarshal(data, v)
}

// Strict reads one JSON value without unknown fields into what v points to, which must be empty.
func Strict(data []byte, v any) error {
	if rest, err := segment.Parse(data, v, segment.DisallowUnknownFields); err == nil && len(rest) == 0 {
		return nil
	}
	reflect.ValueOf(v).Elem().SetZero()
	return StrictStandard(data, v)
}

// StrictStandard is Strict by encoding/json alone.
func StrictStandard(data []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return err
	}
	// Not More: it takes a closing bracket for the end of an array it is not in.
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return errors.New("something follows the JSON value")
	}
	return nil
}

// Lend encodes v as json.Marshal does, and calls use with the bytes. They are not copied, so use must not keep them.
func Lend(v any, use func(encoded []byte)) error {
	return json.NewEncoder(borrower(use)).Encode(v)
}

// borrower takes the one write of a json.Encoder, which ends with a newline.
type borrower func([]byte)

// Write implements io.Writer.
func (b borrower) Write(line []byte) (int, error) {
	b(line[:len(line)-1])
	return len(line), nil
}
