//go:build full

package worker

import (
	"os"
	"path/filepath"
	"testing"
)

// A program that manages its own checkpoints finds those of the previous attempt at the path it is
// given.
func TestAnAttemptFindsTheFilesOfTheOneBefore(t *testing.T) {
	tell(t, func(t *testing.T, l *lab) {
		l.start()
		first := l.begun()
		if got := l.told(first.order.Attempt.Token, "CVLAB_PREVIOUS_DIR"); len(got) > 0 && got["CVLAB_PREVIOUS_DIR"] != "" {
			t.Errorf("the first attempt is told of one before it: %v", got)
		}
		must(t, os.MkdirAll(filepath.Join(first.dir, "ckpts"), 0o755))
		must(t, os.WriteFile(filepath.Join(first.dir, "ckpts/last.json"), []byte(`{"epoch": 7}`), 0o644))
		l.failed(first)
		second := l.again(first)
		dir := l.told(second.order.Attempt.Token, "CVLAB_PREVIOUS_DIR")["CVLAB_PREVIOUS_DIR"]
		if text, err := os.ReadFile(filepath.Join(dir, "ckpts/last.json")); err != nil || string(text) != `{"epoch": 7}` {
			t.Errorf("in %q: %q, %v", dir, text, err)
		}
	})
}
