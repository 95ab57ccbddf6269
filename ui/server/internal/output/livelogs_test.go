package output

import (
	"testing"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/outlog"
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

func TestFollowerContinuesAfterATruncation(t *testing.T) {
	first, second := outlog.Gap{At: 100, Resume: 110, To: 1000}, outlog.Gap{At: 100, Resume: 110, To: 5000}
	for name, c := range map[string]struct {
		from, want int64
		gaps       []outlog.Gap
	}{
		"in the start":              {50, 50, []outlog.Gap{{}, first}},
		"in the dropped part":       {500, 100, []outlog.Gap{{}, first}},
		"in the kept end":           {1020, 130, []outlog.Gap{{}, first}},
		"truncated again":           {4120, 120, []outlog.Gap{first, second}},
		"reading from a copy":       {130, 130, []outlog.Gap{first, {}, first}},
		"connecting beyond the end": {9000, 100, []outlog.Gap{first}},
	} {
		l := liveLogs{from: c.from}
		for _, gap := range c.gaps {
			l.relocate(runs.Chunk{Gap: gap, Size: 6000})
		}
		if l.from != c.want {
			t.Errorf("%s: continues at %d, want %d", name, l.from, c.want)
		}
	}
}
