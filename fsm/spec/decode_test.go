package spec

import (
	"strings"
	"testing"
)

func TestDecode(t *testing.T) {
	for _, c := range []struct {
		name, data, text string
		invalid          int
	}{
		{"empty", "", "", 0},
		{"short", "a", "a", 0},
		{"UTF-8", "a: 값\ufffd\n", "a: 값\ufffd\n", 0},
		{"UTF-8 with a mark", "\ufeffa\n", "a\n", 0},
		{"UTF-16", "\xff\xfe\x12\xac\n\x00", "값\n", 0},
		{"UTF-16, big-endian", "\xfe\xff\xac\x12\x00\n", "값\n", 0},
		{"UTF-16 without a mark", "a\x00\n\x00", "a\x00\n\x00", 1},
		{"CP949", "a\n\xb0\xaa\n", "a\n\xb0\xaa\n", 2},
		{"invalid after a mark", "\ufeffa\n\n\xe9", "a\n\n\xe9", 3},
	} {
		if text := Decode([]byte(c.data)); text != c.text || InvalidLine(text) != c.invalid {
			t.Errorf("%s: %q, invalid line %d; want %q, %d", c.name, text, InvalidLine(text), c.text, c.invalid)
		}
	}
}

func TestScriptMustBeUTF8(t *testing.T) {
	_, err := Make(Request{Script: "true\ne\x00c\x00"}, nil)
	if err == nil || !strings.Contains(err.Error(), "line 2 of the text is not valid UTF-8; save the file as UTF-8") {
		t.Errorf("got %v", err)
	}
}
