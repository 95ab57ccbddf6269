package cmdline

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

var scripts = map[string]string{
	`A=1 a 'b c' "d\"\e" f\ g "" >log h; i | j`: `[["a" "b c" "d\"\\e" "f g" "" "h"] ["i"] ["j"]]`,
	"a \\\n b\\\nc 값\\\n d # e's\nf\n":          `[["a" "bc" "값" "d"] ["f"]]`,
	`a {lr} '{--lr}' $(( {{n}} * 2 )) "${x}/y"`: `[["a" "{lr}" "{--lr}" "$(( {{n}} * 2 ))" "${x}/y"]]`,
	"a $(b; c) <<E\nd `e`\nE\nf":                `[["a" "$(b; c)"] ["f"]]`,
	`if a; then bash -c 'b; c'; fi`:             `[["a"] ["bash" "-c" "b; c"]]`,
	`a 'b`:                                      `[]`,
}

func TestScan(t *testing.T) {
	for script, want := range scripts {
		calls, _ := Scan(script)
		var texts [][]string
		for _, words := range calls {
			texts = append(texts, Texts(words))
		}
		if got := fmt.Sprintf("%q", texts); got != want {
			t.Errorf("%q: got %s, want %s", script, got, want)
		}
	}
}

func TestDeepNestingIsNotParsed(t *testing.T) {
	if _, err := Scan(strings.Repeat("$(", 5000) + "a" + strings.Repeat(")", 5000)); err == nil {
		t.Error("the script was parsed")
	}
}

// FuzzScan checks that the parser's offsets are usable, and that quoted words are read back.
func FuzzScan(f *testing.F) {
	for script := range scripts {
		f.Add(script)
	}
	f.Fuzz(func(t *testing.T, script string) {
		_, _ = Quotings(script)
		calls, _ := Scan(script)
		for _, words := range calls {
			for i, w := range words {
				if w.From > w.To || w.To > len(script) || (i > 0 && w.From < words[i-1].To) {
					t.Fatalf("%q has the words %+v", script, words)
				}
			}
		}
		want := []string{"a", script}
		if calls, err := Scan(QuoteWords(want)); err == nil && !slices.Equal(Texts(calls[0]), want) {
			t.Errorf("%q was read as %+v", script, calls)
		}
	})
}
