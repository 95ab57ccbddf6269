package fsm

import (
	"strings"
	"testing"
)

func FuzzDelta(f *testing.F) {
	texts := []string{"", "\n", "a", "a\n", "ab\n", "a\nb", "a\nb\n", "b\na\n", "a\r\nb\r\n", "\x00\x01\n\xff", "이름: 값\n", strings.Repeat("x\n", 40) + "a\n", strings.Repeat("y", 300)}
	for _, base := range texts {
		for _, text := range texts {
			f.Add(base, text)
		}
	}
	f.Fuzz(func(t *testing.T, base, text string) {
		delta := string(appendDelta(nil, base, text))
		if got, rest := applyDelta(base, delta+"next"); got != text || rest != "next" {
			t.Errorf("from %q, the delta %q gives %q and leaves %q, want %q", base, delta, got, rest, text)
		}
	})
}
