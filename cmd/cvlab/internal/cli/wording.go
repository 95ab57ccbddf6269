package cli

import (
	"errors"
	"reflect"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// RenderFromCatalog replaces the texts that have a code, at any depth, with the catalog's in
// env.Wording. The response must be a pointer or a slice.
func (env *Env) RenderFromCatalog(response any) {
	if env.Wording() == message.English {
		render(reflect.ValueOf(response), "", nil)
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

// render renders the texts in v, which has the given name in the codes of the enclosing JSON
// object.
func render(v reflect.Value, name string, codes api.Codes) {
	switch v.Kind() {
	case reflect.String:
		// Another text comes from a version whose message may have other arguments.
		if m, coded := codes[name]; coded && v.String() == m.String() {
			v.SetString(m.In(message.English))
		}
	case reflect.Pointer:
		render(v.Elem(), name, codes)
	case reflect.Slice:
		switch v.Type().Elem().Kind() {
		case reflect.String, reflect.Pointer, reflect.Struct: // not the bytes of a log or a series
			for i := range v.Len() {
				render(v.Index(i), name+"."+strconv.Itoa(i), codes)
			}
		}
	case reflect.Struct:
		renderFields(v, name == "", codes)
	}
}

// renderFields renders the fields of a struct. An embedded one uses the codes of the outer struct.
func renderFields(v reflect.Value, embedded bool, codes api.Codes) {
	if !embedded || codes == nil {
		codes = nil
		if own := v.FieldByName("Codes"); own.IsValid() {
			codes, _ = own.Interface().(api.Codes)
		}
	}
	for i := range v.NumField() {
		if field := v.Type().Field(i); field.IsExported() {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			render(v.Field(i), name, codes)
		}
	}
}
