package output

import (
	"testing"
)

func FuzzLogID(f *testing.F) {
	f.Add("1:4096")
	f.Add("x:-1")
	f.Fuzz(func(t *testing.T, text string) {
		if attempt, offset, ok := parseLogID(text); ok && (attempt < 0 || offset < 0) {
			t.Errorf("%q became %d, %d", text, attempt, offset)
		}
	})
}

func TestWholeRunes(t *testing.T) {
	for text, want := range map[string]int{"": 0, "abc": 3, "é": 2, "é"[:1]: 0, "a한"[:3]: 1, "a한": 4, "\xff\xff\xff\xff": 4, "a\xf0\x9f\x98": 1, "\x80\x80\x80\x80\x80": 5} {
		if got := wholeRunes([]byte(text)); got != want {
			t.Errorf("%q: %d, want %d", text, got, want)
		}
	}
}
