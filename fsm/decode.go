package fsm

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"reflect"

	fastjson "github.com/segmentio/encoding/json"
)

// decodeStrict reads one JSON value without unknown fields into what v points to, which must be empty. Reading JSON is most of the time of a
// start and of a submission, so a faster library reads first. What that refuses, encoding/json reads again: it has written all entries and
// snapshots, and so has the last word. FuzzDecodersAgree compares the two.
func decodeStrict(data []byte, v any) error {
	if rest, err := fastjson.Parse(data, v, fastjson.DisallowUnknownFields); err == nil && len(rest) == 0 {
		return nil
	}
	reflect.ValueOf(v).Elem().SetZero()
	return decodeStandard(data, v)
}

func decodeStandard(data []byte, v any) error {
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
