package runs

import (
	"strings"
	"testing"
	"unicode/utf8"
)

func TestEscapePath(t *testing.T) {
	for onDisk, listed := range map[string]string{
		"out/모델.pt":        "out/모델.pt",
		`out\model.pt`:     `out\model.pt`,
		"../a%B0\ufffd.pt": "../a%B0\ufffd.pt",
		"\xb0\xa1/a.txt":   "\ufffdB0\ufffdA1/a.txt",
		`code/.\out\a.pt`:  "code/.\ufffd5Cout\ufffd5Ca.pt",
		"\ufffdB0":         "\ufffdEF\ufffdBF\ufffdBDB0",
	} {
		if got := EscapePath(onDisk); got != listed {
			t.Errorf("EscapePath(%q) = %q, want %q", onDisk, got, listed)
		}
	}
}

func FuzzEscapePath(f *testing.F) {
	for _, seed := range []string{"\xb0\xa1/a", `..\a`, "\ufffdB0", "\ufffd2E\ufffd2E/a", "\ufffd2F\ufffdB0", "\ufffd2Eenv"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, name string) {
		if listed := EscapePath(name); !utf8.ValidString(listed) || UnescapePath(listed) != name {
			t.Errorf("%q is listed as %q, which stands for %q", name, listed, UnescapePath(listed))
		}
		for _, special := range []string{"/", ".", "\x00"} {
			if onDisk := UnescapePath(name); strings.Count(onDisk, special) != strings.Count(name, special) {
				t.Errorf("%q stands for %q", name, onDisk)
			}
		}
	})
}
