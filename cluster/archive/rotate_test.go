//go:build full

package archive

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// writeLater writes what comes after all that is there now, also by a clock that has coarse steps.
func (m *machine) writeLater(t *testing.T, name, text string) {
	t.Helper()
	partial := name + ".tmp" // the watcher reads a manifest only once
	m.write(t, partial, text)
	later := time.Now().Add(time.Second)
	must(t, os.Chtimes(m.path(partial), later, later))
	must(t, os.Rename(m.path(partial), m.path(name)))
}

// A job removes its checkpoints faster than they are copied. Others keep the newest that they have whole until a newer one has come.
func TestCopiesKeepACheckpointUntilThereIsANewerOne(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 2, nil)
	a, b := l.machines["a"], l.machines["b"]
	publish := func(seq int, files ...string) {
		list := ""
		for _, f := range files {
			list += fmt.Sprintf(`,{"path":"checkpoints/e%d/%s","size":%d,"sha256":"%x"}`, seq, f, len(f), sha256.Sum256([]byte(f)))
		}
		a.writeLater(t, fmt.Sprintf(".cvlab/checkpoint-%d.json", seq), fmt.Sprintf(`{"version":1,"path":"checkpoints/e%d","files":[%s]}`, seq, list[1:]))
	}
	kept := func(path string) bool { return b.copied(a.run, path, filepath.Base(path)) == nil }
	arrives := func(path string) {
		t.Helper()
		until(t, path, func() error { return b.copied(a.run, path, filepath.Base(path)) })
	}
	a.write(t, "checkpoints/e1/model", "model")
	a.write(t, "checkpoints/e1/rest", "rest")
	publish(1, "model", "rest")
	arrives("checkpoints/e1/model")
	arrives("checkpoints/e1/rest")

	// Of the second one only a part is there.
	a.write(t, "checkpoints/e2/model", "model")
	publish(2, "model", "rest")
	if err := os.RemoveAll(a.path("checkpoints/e1")); err != nil {
		t.Fatal(err)
	}
	a.write(t, "later", "later")
	arrives("later")
	if !kept("checkpoints/e1/model") || !kept("checkpoints/e1/rest") {
		t.Fatal("no whole checkpoint is left")
	}

	a.write(t, "checkpoints/e3/model", "model")
	a.write(t, "checkpoints/e3/rest", "rest")
	publish(3, "model", "rest")
	arrives("checkpoints/e3/rest")
	until(t, "the first one to go", func() error {
		a.write(t, "later", "later") // something has to change
		if kept("checkpoints/e1/model") {
			return os.ErrExist
		}
		return nil
	})

	// What the run itself has removed in the end is not among its results.
	if err := os.RemoveAll(a.path("checkpoints")); err != nil {
		t.Fatal(err)
	}
	l.finish(a.run)
	until(t, "the end", func() error {
		if kept("checkpoints/e2/model") || kept("checkpoints/e3/model") || !b.hasFinal(a.run) {
			return os.ErrExist
		}
		return nil
	})
}
