package stall

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRedrawsAreNoProgress(t *testing.T) {
	name := filepath.Join(t.TempDir(), "output")
	sample := func(text string) activity {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		size := int64(len(text))
		written := writes{Stored: 4096 * uint64(size), All: uint64(size)}
		return activity{Output: stamp{Size: size}, Redraw: readRedraw(name, size), Writes: map[int]writes{7: written}}
	}
	for what, c := range map[string]struct {
		before, added string
		want          bool
	}{
		"spinner":            {"epoch 3\n\r| 1.2 MB of 1.2 MB", "\r/ 1.2 MB of 1.2 MB", false},
		"trailing return":    {"waiting |\r", "waiting -\r", false},
		"backspaces":         {"waiting |\b/", "\b-\b\\", false},
		"colors and a clock": {"\r\x1b[32m⠋ sync 0:00:09", "\r\x1b[2K\x1b[33m⠙ sync 0:00:10\r\x1b[2K", false},
		"a very long line":   {"epoch 3\n\r| sync", strings.Repeat("\r/ sync", redrawWindow), false},
		"counter":            {"\r| 10/20", "\r/ 11/20", true},
		"file names":         {"\rreading cat.png", "\rreading dog.png", true},
		"bar":                {"\r[##  ]", "\r[### ]", true},
		"dots":               {"loading.", ".", true},
		"a line in between":  {"\r| training", "\rloss 0.5\n\r/ training", true},
		"repeated lines":     {"retry\r\n", "retry\r\n", true},
	} {
		old := sample(c.before)
		if got := sample(c.before + c.added).progressedSince(old); got != c.want {
			t.Errorf("%s: progress = %t, want %t", what, got, c.want)
		}
	}
	old, now := sample("\r| saving"), sample("\r| saving\r/ saving")
	now.Writes[8] = writes{All: 1 << 20}
	if !now.progressedSince(old) {
		t.Error("a spinner hides the writing of a checkpoint")
	}
}
