package outlog

import "testing"

func TestWithoutEscapes(t *testing.T) {
	for text, want := range map[string]string{
		"plain\r\b":                             "plain\r\b",
		"\x1b[1;38:5:9mred\x1b(B\x1b[m":         "red",
		"\x1b[?25l\x1b[2Ka\x1b[A":               "a",
		"\x1b]0;title\aa\x1b]8;;http://x\x1b\\": "a",
		"a\x1b":                                 "a\x1b",
	} {
		if got := WithoutEscapes([]byte(text)); string(got) != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
	}
}
