package term

import (
	"slices"
	"testing"

	"github.com/deveronica/cvlab/fsm/spec/cmdline"
)

func TestWords(t *testing.T) {
	for _, c := range []struct {
		command string
		want    []string
	}{
		{"", nil},
		{"  \t ", nil},
		{"cvlab example", []string{"cvlab", "example"}},
		{`python3 "/my kit/main.py" --config {config}`, []string{"python3", "/my kit/main.py", "--config", "{config}"}},
		{`a 'b "c" d' e\ f ''`, []string{"a", `b "c" d`, "e f", ""}},
		{`"a\"b" 'c\d' x"y"z`, []string{`a"b`, `c\d`, "xyz"}},
		{"a\nb", []string{"a", "b"}},
	} {
		if got, err := cmdline.SplitWords(c.command); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("words(%q) = %q, %v; want %q", c.command, got, err, c.want)
		}
	}
	for _, bad := range []string{`"a`, `a 'b`, `a\`} {
		if got, err := cmdline.SplitWords(bad); err == nil {
			t.Errorf("words(%q) = %q, want an error", bad, got)
		}
	}
}
