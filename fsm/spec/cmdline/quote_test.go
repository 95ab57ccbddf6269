package cmdline

import "testing"

func TestShellWord(t *testing.T) {
	if got, want := ShellWord("/a b/it's"), `'/a b/it'\''s'`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
