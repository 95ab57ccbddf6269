//go:build full

package archive

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/runs"
)

// Machine a has a paused attempt, and b its only copy and the next attempt.
func TestOnlyReceivedCheckpointsAreReleased(t *testing.T) {
	t.Parallel()
	l := newLab(t, 2, func(o *Options) {
		o.Retired = func(run runs.Ref) bool { return run.Attempt == 1 }
	})
	a, b := l.machines["a"], l.machines["b"]
	b.stop()
	b.run.Experiment = a.run.Experiment
	b.run.Attempt = 2
	b.start()
	large := func(seed byte) string { return string(noise(seed, plan.LargeFile)) }
	files := map[string]string{
		"out/last.pt": large(1), "withheld/model.bin": large(2), "reverted.pt": large(3),
		"small.pt": "x", "log.csv": large(4), "video.mp4": large(5),
	}
	inputs := runs.Inputs{Files: map[string]runs.Input{}}
	for name, text := range files {
		a.write(t, name, text)
		info, err := os.Stat(a.path(name))
		if err != nil {
			t.Fatal(err)
		}
		f := runs.NewInput(runs.FromAttempt, info)
		if name == "reverted.pt" {
			f.Modified = f.Modified.Add(-time.Minute)
		}
		if name != "withheld/model.bin" {
			inputs.Files[name] = f
		}
	}
	l.finish(a.run)
	until(t, "the copy", func() error {
		if !b.hasFinal(a.run) {
			return errors.New("not ended")
		}
		return nil
	})
	if n, err := a.ReleaseInherited(t.Context(), a.run, b.run); n != 0 || err != nil {
		t.Errorf("without a list: marked %d files, %v", n, err)
	}
	b.write(t, runs.InputsFile, `[{"path": "out/last.pt"`)
	if n, err := a.ReleaseInherited(t.Context(), a.run, b.run); n != 0 || err == nil {
		t.Errorf("with a damaged list: marked %d files, %v", n, err)
	}
	var manifest strings.Builder
	must(t, inputs.Write(&manifest))
	b.write(t, runs.InputsFile, manifest.String())
	b.write(t, "video.mp4", files["video.mp4"])
	b.write(t, "out/last.pt", large(6))
	if n, err := a.ReleaseInherited(t.Context(), a.run, b.run); n != 2 || err != nil {
		t.Errorf("marked %d files, %v; want 2", n, err)
	}
	must(t, a.copied(a.run, "out/last.pt", large(1)))

	l.finish(b.run)
	for _, m := range l.machines {
		until(t, "the replaced version to go on "+m.id, func() error {
			if m.copied(a.run, "out/last.pt", large(1)) == nil {
				return errors.New("it is still there")
			}
			return nil
		})
	}
	for name, text := range files {
		_, original := os.Stat(a.path(name))
		copied := b.copied(a.run, name, text)
		stays := name != "out/last.pt"
		if (original == nil) != stays || (copied == nil) != stays {
			t.Errorf("%s: original: %v, copy: %v; want it to stay: %v", name, original, copied, stays)
		}
	}
}
