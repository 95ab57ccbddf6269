//go:build full

package publish

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/internal/rundir"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/fsm"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// aRun is a run directory.
type aRun struct{ dir string }

func (r aRun) write(t testing.TB, name, text string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(filepath.Join(r.dir, name)), 0o755))
	must(t, os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o644))
}

// A checkpoint that changes in any way while it is read is not published.
func TestChangedWhileItIsRead(t *testing.T) {
	for name, change := range map[string]func(r aRun, e1 string){
		"it grows":             func(r aRun, _ string) { r.write(t, "e1/b", "longer than it was") },
		"it shrinks":           func(_ aRun, e1 string) { must(t, os.Truncate(e1+"/b", 1)) },
		"the same size":        func(r aRun, _ string) { r.write(t, "e1/b", "BBBB") },
		"what was read before": func(r aRun, _ string) { r.write(t, "e1/a", "AAAA") },
		"its time is put back": func(r aRun, e1 string) {
			info, err := os.Stat(e1 + "/a")
			must(t, err)
			r.write(t, "e1/a", "AAAA")
			must(t, os.Chtimes(e1+"/a", info.ModTime(), info.ModTime()))
		},
		"another takes its place": func(r aRun, e1 string) {
			r.write(t, ".x", "bbbb")
			must(t, os.Rename(filepath.Join(r.dir, ".x"), e1+"/b"))
		},
		"a link takes its place": func(_ aRun, e1 string) { must(t, os.Remove(e1+"/b")); must(t, os.Symlink("a", e1+"/b")) },
		"a pipe takes its place": func(_ aRun, e1 string) { must(t, os.Remove(e1+"/b")); must(t, unix.Mkfifo(e1+"/b", 0o644)) },
		"one is removed":         func(_ aRun, e1 string) { must(t, os.Remove(e1+"/b")) },
		"one is added":           func(r aRun, _ string) { r.write(t, "e1/c", "c") },
		"all is removed":         func(_ aRun, e1 string) { must(t, os.RemoveAll(e1)) },
		"it is moved":            func(_ aRun, e1 string) { must(t, os.Rename(e1, e1+"2")) },
	} {
		t.Run(name, func(t *testing.T) {
			r := aRun{t.TempDir()}
			r.write(t, "e1/a", "aaaa")
			r.write(t, "e1/b", "bbbb")
			files, err := rundir.OpenBelow(filepath.Split(r.dir))
			must(t, err)
			defer files.Close()
			turns := 0
			p := Publisher{Records: t.TempDir(), Sum: SumSHA256, Turn: func(context.Context) (func(), error) {
				if turns++; turns == 2 {
					change(r, filepath.Join(r.dir, "e1")) // between the first file and the second
				}
				return func() {}, nil
			}}
			if sums, err := p.sum(t.Context(), files, "e1"); err == nil {
				t.Errorf("read %+v", sums)
			}
			if turns < 2 {
				t.Error("nothing was changed: the test is no test")
			}
		})
	}
}

func FuzzDecodeManifest(f *testing.F) {
	good := Manifest{Version: 1, Experiment: 7, Attempt: 2, Path: "checkpoints/e1", Files: []ManifestFile{
		{Path: "checkpoints/e1/a", Size: 1, SHA256: strings.Repeat("0a", 32)}, {Path: "checkpoints/e1/b", Size: 2, SHA256: strings.Repeat("0b", 32)},
	}}
	data, _, err := good.Encode()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(data)
	newer := good
	newer.Files = []ManifestFile{{Path: "checkpoints/e1/a", Size: 1, Digest: store.Digest{1}}, {Path: "checkpoints/e1/b", Size: 2, Digest: store.Digest{2}, List: true}}
	data2, _, err := newer.Encode()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(data2)
	f.Add([]byte(strings.Replace(string(data2), `"version":2`, `"version":1`, 1)))
	f.Add([]byte(strings.Replace(string(data2), `"digest"`, `"sha256"`, 1)))
	for _, change := range [][2]string{{"e1/a", "e1/../../a"}, {"e1/a", "e1/c"}, {`"size":1`, `"size":18446744073709551615`}, {"0a0a", "xxxx"}, {`"version":1`, `"version":2`}, {`e1"`, `..\/e1"`}} {
		f.Add([]byte(strings.Replace(string(data), change[0], change[1], 1)))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var shape Manifest
		_ = json.Unmarshal(data, &shape) // mirror its claims, so only the format is checked
		k := fsm.Checkpoint{Experiment: shape.Experiment, Attempt: shape.Attempt, Path: shape.Path, Files: len(shape.Files), Size: shape.Size(), Digest: sha256Of(data)}
		m, err := DecodeManifest(data, k)
		if err != nil {
			if !errors.Is(err, ErrDamaged) {
				t.Errorf("error of another kind: %v", err)
			}
			return
		}
		for _, file := range m.Files {
			if !filepath.IsLocal(file.Path) || !strings.HasPrefix(file.Path, m.Path) {
				t.Errorf("took the file %q of %q", file.Path, m.Path)
			}
		}
		if _, err := DecodeManifest(data, fsm.Checkpoint{Digest: strings.Repeat("0", 64)}); !errors.Is(err, ErrDamaged) {
			t.Errorf("another digest: %v", err)
		}
	})
}

func sha256Of(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

// The paths of retained checkpoints are valid for every version of the archive.
func TestKeptPaths(t *testing.T) {
	if name := KeptPath(7, "checkpoints/e1/model"); name != ".cvlab/kept-7/checkpoints/e1/model" || !store.ValidPath(name) {
		t.Errorf("%q", name)
	}
}
