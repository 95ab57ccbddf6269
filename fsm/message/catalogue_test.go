package message

import (
	"reflect"
	"testing"
)

func TestLookupAgreesWithSource(t *testing.T) {
	for _, l := range []Language{English, Korean} {
		source, err := Source(l)
		if err != nil || len(source) == 0 {
			t.Fatalf("%s has %d templates: %v", l, len(source), err)
		}
		for code, text := range source {
			if got, known := l.catalogue().lookup(code); !known || !reflect.DeepEqual(got, parse(text)) {
				t.Errorf("%s: %s is %v, want %q", l, code, got, text)
			}
		}
		for _, code := range []string{"", "api", "api.missing", "missing.code"} {
			if got, known := l.catalogue().lookup(code); known {
				t.Errorf("%s: %q is %v, want no template", l, code, got)
			}
		}
	}
}
