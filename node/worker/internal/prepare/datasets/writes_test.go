package datasets

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

func TestTokensOfAHubAreNotKept(t *testing.T) {
	written := []string{"hub/model/token", "stored_tokens", "token", "tokenizer.json"}
	for hub, want := range map[string][]string{
		"":                 written,
		fsm.HubHuggingFace: {"hub/model/token", "tokenizer.json"},
	} {
		state, kept := t.TempDir(), t.TempDir()
		layerDir := filepath.Join(state, "tree")
		for _, name := range written {
			file := filepath.Join(layerDir, "0", executor.LayerUpper, name)
			if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(file, []byte(name), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		h := &Hook{Node: &hook.Node{}}
		if _, err := h.moveWrites(t.Context(), fsm.Input{Hub: hub}, layerDir, kept); err != nil {
			t.Fatal(err)
		}
		got := slices.DeleteFunc(slices.Clone(written), func(name string) bool {
			_, err := os.Stat(filepath.Join(kept, name))
			return err != nil
		})
		if left := HasWrites(state); !slices.Equal(got, want) || left {
			t.Errorf("hub %q: kept %q, want %q; files left in the layer: %t", hub, got, want, left)
		}
	}
}
