//go:build linux && full

package daemon

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cmd/internal/trainer"
	"github.com/deveronica/cvlab/fsm/spec"
)

func TestDemoJobsAreValidAndLastMinutes(t *testing.T) {
	var busy time.Duration
	for i, job := range demoJobs() {
		for gpus := range 3 {
			made, err := spec.Make(spec.Request(job.request(gpus)), nil)
			if err != nil || made.Spec.Device.Count > gpus {
				t.Fatalf("job %d on nodes with %d GPUs: %+v, %v", i, gpus, made, err)
			}
			if gpus < 2 || made.Spec.Search != nil { // the leader chooses the values of a search
				continue
			}
			for ordinal := range made.Count {
				config, err := trainer.ParseConfig(rendered(t, made, ordinal), nil)
				if err != nil {
					t.Fatalf("job %d: %v", i, err)
				}
				takes := time.Duration(float64(config.Epochs) * config.EpochSeconds * float64(time.Second))
				if takes > job.limit*3/4 {
					t.Errorf("%s takes %s, too close to its limit of %s", config.RunName, takes, job.limit)
				}
				busy += takes * time.Duration(job.gpus)
			}
		}
	}
	if lasts := busy / 6; lasts < 4*time.Minute {
		t.Errorf("the demo occupies six GPUs for only %s", lasts)
	}
}

func TestDemoFailureHasATraceback(t *testing.T) {
	made, err := spec.Make(spec.Request(demoJobs()[0].request(1)), nil)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	config := filepath.Join(dir, "config.yaml")
	if err := os.WriteFile(config, rendered(t, made, 0), 0o600); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	code := trainer.Main(t.Context(), []string{"train", "--config", config, "--log-dir", dir, "--epoch-seconds", "0"}, &out, &out)
	for _, want := range []string{"Epoch 1 Validation", "\nTraceback (most recent call last):\n  File \"trainer/main.go\"", "\nRuntimeError: epoch 13 failed"} {
		if code != 1 || !strings.Contains(out.String(), want) {
			t.Fatalf("exit code %d, want 1 and %q:\n%s", code, want, &out)
		}
	}
}

func rendered(t *testing.T, made *spec.Result, ordinal int) []byte {
	t.Helper()
	text, err := spec.Render(&made.Spec, ordinal, spec.Handed{})
	if err != nil {
		t.Fatal(err)
	}
	return []byte(text)
}
