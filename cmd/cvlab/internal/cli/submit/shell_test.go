package submit

import "testing"

func TestLeaving(t *testing.T) {
	for _, c := range []struct {
		typed []string
		text  string
		left  bool
	}{
		{[]string{"ls ~.\r"}, "ls ~.\r", false},
		{[]string{"ls\r~."}, "ls\r", true},
		{[]string{"ls\r", "~", ".x"}, "ls\r", true},
		{[]string{"~~.\r"}, "~.\r", false},
		{[]string{"~/bin\r"}, "~/bin\r", false},
	} {
		e := escapeFilter{fresh: true}
		text := ""
		left := false
		for _, piece := range c.typed {
			if !left {
				var more []byte
				more, left = e.filter([]byte(piece))
				text += string(more)
			}
		}
		if text != c.text || left != c.left {
			t.Errorf("%q: hands on %q, leaves: %t", c.typed, text, left)
		}
	}
}
