package cli

import (
	"errors"
	"reflect"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// RewordResponse changes the texts that have a code, at any depth, to env.Wording. The
// response must be a pointer or a slice.
func (env *Env) RewordResponse(response any) {
	if env.Wording() == message.English {
		reword(reflect.ValueOf(response), "", nil)
	}
}

// errorText returns the text of err, with the message that it wraps in env.Wording.
func (env *Env) errorText(err error) string {
	var coded interface{ Said() message.Message }
	if !errors.As(err, &coded) {
		return err.Error()
	}
	return strings.Replace(err.Error(), coded.Said().String(), coded.Said().In(env.Wording()), 1)
}

// reword rewords v, which has the given name in the codes of the enclosing JSON object.
func reword(v reflect.Value, name string, codes api.Codes) {
	switch v.Kind() {
	case reflect.String:
		// Another text comes from a version whose message may have other arguments.
		if m, coded := codes[name]; coded && v.String() == m.String() {
			v.SetString(m.In(message.English))
		}
	case reflect.Pointer:
		reword(v.Elem(), name, codes)
	case reflect.Slice:
		switch v.Type().Elem().Kind() {
		case reflect.String, reflect.Pointer, reflect.Struct: // not the bytes of a log or a series
			for i := range v.Len() {
				reword(v.Index(i), name+"."+strconv.Itoa(i), codes)
			}
		}
	case reflect.Struct:
		rewordFields(v, name == "", codes)
	}
}

// rewordFields rewords the fields of a struct. An embedded one uses the codes of the outer struct.
func rewordFields(v reflect.Value, embedded bool, codes api.Codes) {
	if !embedded || codes == nil {
		codes = nil
		if own := v.FieldByName("Codes"); own.IsValid() {
			codes, _ = own.Interface().(api.Codes)
		}
	}
	for i := range v.NumField() {
		if field := v.Type().Field(i); field.IsExported() {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			reword(v.Field(i), name, codes)
		}
	}
}
