//go:build full

package gpu

import (
	"os"
	"path/filepath"
	"testing"
)

// Only NVIDIA display controllers are counted, not the audio device that accompanies each.
func TestCardsOnTheBus(t *testing.T) {
	dir := t.TempDir()
	for name, x := range map[string][2]string{"card": {"0x10de", "0x030000"}, "sound": {"0x10de", "0x040300"}, "other": {"0x8086", "0x030000"}} {
		if err := os.Mkdir(filepath.Join(dir, name), 0o755); err != nil {
			t.Fatal(err)
		}
		for i, file := range []string{"vendor", "class"} {
			if err := os.WriteFile(filepath.Join(dir, name, file), []byte(x[i]+"\n"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	if n := CountOnBus(dir); n != 1 {
		t.Errorf("%d cards, want 1", n)
	}
}
