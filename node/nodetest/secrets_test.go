//go:build full

package nodetest_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
)

// A secret that is set on one machine becomes an environment variable of runs on another, and
// appears in neither the output nor the failure reason. Only the run's own files contain it in
// clear text.
func TestRunsGetSecretsThatNobodyReads(t *testing.T) {
	const canary = "c4nary-s3cret/value"
	lab := nodetest.Start(t, 2)
	first, last := lab.Nodes[0], lab.Nodes[1]
	if _, err := first.Client().SetSecret(t.Context(), api.SecretRequest{Name: "TEST_API_KEY", Value: canary}); err != nil {
		t.Fatal(err)
	}
	// The other machine soon has a copy, even if it joined after the secret was set.
	deadline := time.After(30 * time.Second)
	look := time.NewTicker(20 * time.Millisecond)
	defer look.Stop()
	for there := false; !there; {
		list, err := last.Client().Secrets(t.Context())
		there = err == nil && len(list.Secrets) == 1 && list.Secrets[0].Name == "TEST_API_KEY" && list.Secrets[0].Machines == 2
		select {
		case <-deadline:
			t.Fatalf("%+v, %v", list, err)
		case <-look.C:
		}
	}
	for _, m := range lab.Nodes {
		id := m.Run(`printf 'key=%s of %s\n' "$TEST_API_KEY" ${#TEST_API_KEY}; printf %s "$TEST_API_KEY" | base64; echo "Error: the key $TEST_API_KEY is refused" >&2; exit 3`)
		failed := m.WaitStatus(id, fsm.Failed)
		if !strings.Contains(failed.ErrorLine, "the key *** is refused") || strings.Contains(failed.Tail, canary) {
			t.Errorf("it failed since %q\n%s", failed.ErrorLine, failed.Tail)
		}
		for _, reader := range lab.Nodes {
			out := reader.Output(id)
			if !strings.HasPrefix(out, "key="+strings.Repeat("*", len(canary))+" of 19\n") || strings.Contains(out, "YzRuYXJ5") || strings.Contains(out, canary) {
				t.Errorf("%s shows %q", reader.Name(), out)
			}
		}
	}
	for _, m := range lab.Nodes {
		err := filepath.WalkDir(m.DataDir(), func(path string, d os.DirEntry, err error) error {
			if err != nil || !d.Type().IsRegular() || strings.Contains(path, "/attempts/") || strings.Contains(path, "/runs/") || strings.Contains(path, "/archive/") {
				return nil // run output and records
			}
			if text, err := os.ReadFile(path); err == nil && strings.Contains(string(text), canary) {
				t.Errorf("%s has the value", path)
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
	}
	if _, err := last.Client().RemoveSecret(t.Context(), "TEST_API_KEY", ""); err != nil {
		t.Fatal(err)
	}
	if id := last.Run(`test -z "$TEST_API_KEY"`); last.WaitStatus(id, fsm.Completed).Attempt != 1 {
		t.Error("it is there after it was removed")
	}
}
