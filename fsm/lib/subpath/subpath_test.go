package subpath

import "testing"

func TestWithinAndRel(t *testing.T) {
	for _, c := range []struct {
		name, dir, rest string
		within, rel     bool
	}{
		{"/a", "/a", "", true, true},
		{"/a/b/c", "/a", "b/c", true, true},
		{"a/..b", "a", "..b", true, true},
		{"../a", "..", "a", true, true},
		{"..a", "..", "", false, false},
		{"/ab", "/a", "", false, false},
		{"/a", "/a/b", "", false, false},
		{"a", "/", "", false, false},
		{"/", "/", "", true, true},
		{"/a", "/", "a", false, true},
		{"a/b", "", "a/b", false, true},
	} {
		if got := Within(c.name, c.dir); got != c.within {
			t.Errorf("Within(%q, %q) = %v", c.name, c.dir, got)
		}
		if rest, ok := Rel(c.name, c.dir); ok != c.rel || (ok && rest != c.rest) {
			t.Errorf("Rel(%q, %q) = %q, %v", c.name, c.dir, rest, ok)
		}
	}
}
