package present

import (
	"testing"
)

// A cursor that decodes is identical to one that encode produces. Everything else is rejected.
func FuzzCursor(f *testing.F) {
	f.Add(cursor{Sort: "-id", ID: 7}.encode())
	f.Add(cursor{Sort: "name", Key: "\xff\"x", ID: 1 << 63}.encode())
	f.Add("e30")
	f.Add("!")
	f.Fuzz(func(t *testing.T, text string) {
		c, err := parseCursor(text)
		if err != nil {
			return
		}
		again, err := parseCursor(c.encode())
		if (err != nil && len(c.encode()) <= maxCursor) || (err == nil && *again != *c) {
			t.Errorf("%q: %+v became %+v, %v", text, c, again, err)
		}
	})
}
