package pathref

import "testing"

func TestReplaceDirectory(t *testing.T) {
	got := ReplaceDirectory(`/mnt/a --x=/mnt/a/b "/mnt/a" /mnt/ab /x/mnt/a`, "/mnt/a", "/c")
	if want := `/c --x=/c/b "/c" /mnt/ab /x/mnt/a`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
