package archive

import (
	"encoding/json"
	"errors"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
)

// Machine a has a paused attempt, and b its only copy and the next attempt.
func TestOnlyReceivedCheckpointsAreShed(t *testing.T) {
	t.Parallel()
	var next atomic.Pointer[runs.Ref]
	l := newLab(t, 2, func(o *Options) {
		o.Superseded = func(runs.Ref) (runs.Ref, bool) { return *next.Load(), true }
	})
	a, b := l.machines["a"], l.machines["b"]
	next.Store(&b.run)
	large := string(noise(1, largeFile))
	files := map[string]string{
		"out/last.pt": large, "withheld/model.bin": large, "reverted.pt": large,
		"small.pt": "x", "log.csv": large, "video.mp4": large,
	}
	var list []runs.Inherited
	for name, text := range files {
		a.write(t, name, text)
		info, err := os.Stat(a.path(name))
		if err != nil {
			t.Fatal(err)
		}
		f := runs.Inherited{Path: name, Size: info.Size(), Modified: info.ModTime()}
		if name == "reverted.pt" {
			f.Modified = f.Modified.Add(-time.Minute)
		}
		if name != "withheld/model.bin" {
			list = append(list, f)
		}
	}
	l.finish(a.run)
	until(t, "the copy", func() error {
		if !b.catalog.revOf(a.run).Ended {
			return errors.New("not ended")
		}
		return nil
	})
	if n, err := a.Shed(t.Context(), a.run, b.run); n != 0 || err != nil {
		t.Errorf("without a list: removed %d files, %v", n, err)
	}
	b.write(t, runs.InheritedFile, `[{"path": "out/last.pt"`)
	if n, err := a.Shed(t.Context(), a.run, b.run); n != 0 || err == nil {
		t.Errorf("with a damaged list: removed %d files, %v", n, err)
	}
	data, err := json.Marshal(list)
	if err != nil {
		t.Fatal(err)
	}
	b.write(t, runs.InheritedFile, string(data))
	if n, err := a.Shed(t.Context(), a.run, b.run); n != 1 || err != nil {
		t.Errorf("removed %d files, %v; want 1", n, err)
	}

	a.stop()
	until(t, "the eviction", func() error { // a closing connection may still hold the run
		_, err := b.evictor.evict(t.Context(), 1<<30)
		if err == nil && b.copied(a.run, "out/last.pt", large) == nil {
			err = errors.New("the superseded copy is still there")
		}
		return err
	})
	for name, text := range files {
		_, original := os.Stat(a.path(name))
		copied, stays := b.copied(a.run, name, text), name != "out/last.pt"
		if (original == nil) != stays || (copied == nil) != stays {
			t.Errorf("%s: original: %v, copy: %v; want it to stay: %v", name, original, copied, stays)
		}
	}
}
