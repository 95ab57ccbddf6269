//go:build full

package prepare

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/md5"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
)

// pythonOfARun runs Python in the environment that the worker builds for a run, and returns its
// output.
func pythonOfARun(t *testing.T, w *Preparer, python, dir, script string, env map[string]string) (string, error) {
	t.Helper()
	j, err := w.job(t.Context(), order(fsm.Spec{Command: []string{python, "-B", "-c", script}, Env: env}), nil)
	if err != nil {
		t.Error(err)
		return "", err
	}
	c := exec.CommandContext(t.Context(), j.Argv[0], j.Argv[1:]...)
	c.Env = j.Env
	c.Dir = dir
	out, err := c.CombinedOutput()
	return string(out), err
}

// shop is a slow local dataset server.
type shop struct {
	*httptest.Server
	sold atomic.Int32 // number of archives sent
}

func openShop(t *testing.T, archive []byte) *shop {
	s := &shop{}
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Length", fmt.Sprint(len(archive)))
		if r.Header.Get("Method") == http.MethodHead { // torchvision's probe for redirects
			return
		}
		s.sold.Add(1)
		for part := archive; len(part) > 0; part = part[min(len(part), 1+len(archive)/20):] {
			if _, err := w.Write(part[:min(len(part), 1+len(archive)/20)]); err != nil {
				return
			}
			w.(http.Flusher).Flush()
			select { // a slow link, so that downloads overlap
			case <-r.Context().Done():
				return
			case <-time.After(10 * time.Millisecond):
			}
		}
	}))
	t.Cleanup(s.Close)
	return s
}

// pack archives a directory and returns the checksums that torchvision verifies: that of the
// archive, and those of its files by name.
func pack(t *testing.T, dir string) (archive []byte, sums map[string]string) {
	t.Helper()
	var out bytes.Buffer
	zipped := gzip.NewWriter(&out)
	w := tar.NewWriter(zipped)
	must(t, w.AddFS(os.DirFS(dir)))
	must(t, w.Close())
	must(t, zipped.Close())
	sums = map[string]string{"": sum(out.Bytes())}
	files, err := filepath.Glob(filepath.Join(dir, "*", "*"))
	must(t, err)
	for _, f := range files {
		if text, err := os.ReadFile(f); err == nil { // fails for directories
			sums[filepath.Base(f)] = sum(text)
		}
	}
	return out.Bytes(), sums
}

func sum(text []byte) string {
	s := md5.Sum(text)
	return hex.EncodeToString(s[:])
}

// Three runs with one GPU each start concurrently on a machine that does not have CIFAR-10 yet. One
// downloads it, and all three train on the complete dataset. Two more have private directories, and
// share one download through the cache.
func TestRunsDownloadADataSetOnce(t *testing.T) {
	needs.Slow(t)
	python := needs.Python(t, "torchvision")
	made := t.TempDir()
	if out, err := exec.Command(python, "testdata/kit/smallcifar.py", made).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	archive, sums := pack(t, made)
	server := openShop(t, archive)
	told, err := json.Marshal(sums)
	must(t, err)
	script := fmt.Sprintf(`
from torchvision.datasets import CIFAR10
sums = %s
CIFAR10.url, CIFAR10.tgz_md5 = "%s/cifar-10-python.tar.gz", sums[""]
CIFAR10.train_list = [[n, sums[n]] for n, _ in CIFAR10.train_list]
CIFAR10.test_list = [[n, sums[n]] for n, _ in CIFAR10.test_list]
CIFAR10.meta = {**CIFAR10.meta, "md5": sums["batches.meta"]}
print("samples:", len(CIFAR10("data", download=True)) + len(CIFAR10("data", train=False, download=True)))
`, told, server.URL)
	w := barePreparer(t, Kit{})
	dir := t.TempDir()
	// Its run submitted these, passing its PYTHONPATH.
	other := preparerIn(filepath.Join(t.TempDir(), "runs"), Kit{})
	path, err := other.python.writePython()
	must(t, err)
	var runs sync.WaitGroup
	cache := t.TempDir()
	for _, in := range []string{dir, dir, dir, t.TempDir(), t.TempDir()} {
		env := map[string]string{"PYTHONPATH": path}
		if in != dir {
			env["CVLAB_DOWNLOADS"] = cache
		}
		runs.Go(func() {
			if out, err := pythonOfARun(t, w, python, in, script, env); err != nil || !strings.Contains(out, "samples: 120") {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
	runs.Wait()
	if n := server.sold.Load(); n != 2 {
		t.Errorf("it was downloaded %d times", n)
	}
	if found, _ := filepath.Glob(cache + "/*/whole/cifar-10-batches-py"); len(found) != 1 {
		t.Errorf("the cache has the extracted directories %q, want one", found)
	}
}

func TestRunsThatBeginTogetherFindWhatPythonReads(t *testing.T) {
	w := barePreparer(t, Kit{})
	var runs sync.WaitGroup
	for range 50 {
		runs.Go(func() {
			if _, err := w.python.writePython(); err != nil {
				t.Error(err)
			}
		})
	}
	runs.Wait()
}

// torchvision unpacks VOC every time a run requests it, overwriting images that other runs are
// reading.
func TestWhatOthersReadIsNotUnpackedAgain(t *testing.T) {
	needs.Slow(t)
	python := needs.Python(t, "torchvision")
	made := t.TempDir()
	for name, text := range map[string]string{"ImageSets/Main/train.txt": "1\n", "JPEGImages/1.jpg": "a picture", "Annotations/1.xml": "<annotation/>"} {
		must(t, os.MkdirAll(filepath.Join(made, "VOCdevkit/VOC2012", filepath.Dir(name)), 0o755))
		write(t, filepath.Join(made, "VOCdevkit/VOC2012", name), text)
	}
	archive, sums := pack(t, made)
	server := openShop(t, archive)
	script := fmt.Sprintf(`
import os
from torchvision.datasets import VOCDetection, voc
voc.DATASET_YEAR_DICT["2012"].update(url="%s/voc.tar.gz", filename="voc.tar.gz", md5="%s")
VOCDetection("data", image_set="train", download=True)
print("changed:", os.stat("data/VOCdevkit/VOC2012/JPEGImages/1.jpg").st_ctime_ns)
`, server.URL, sums[""])
	w := barePreparer(t, Kit{})
	dir := t.TempDir()
	picture := filepath.Join(dir, "data/VOCdevkit/VOC2012/JPEGImages/1.jpg")
	changed := func() string {
		t.Helper()
		out, err := pythonOfARun(t, w, python, dir, script, nil)
		_, at, found := strings.Cut(out, "changed: ")
		if err != nil || !found {
			t.Fatalf("%v\n%s", err, out)
		}
		return at
	}
	first := changed()
	if second := changed(); second != first {
		t.Error("the second run has written the picture again")
	}
	must(t, os.Truncate(picture, 3)) // as after a machine crash
	changed()
	if text, err := os.ReadFile(picture); err != nil || string(text) != "a picture" {
		t.Errorf("half a picture stays: %q, %v", text, err)
	}
}

// Users may have their own sitecustomize, in their environment or on PYTHONPATH. It behaves as it
// does without cvlab.
func TestPythonStartsAsItDoesElsewhere(t *testing.T) {
	needs.Slow(t)
	w := barePreparer(t, Kit{})
	venv := filepath.Join(t.TempDir(), "venv")
	if out, err := exec.Command("/usr/bin/python3", "-m", "venv", "--without-pip", venv).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	packages, err := filepath.Glob(filepath.Join(venv, "lib/python*/site-packages"))
	if err != nil || len(packages) != 1 {
		t.Fatal(packages, err)
	}
	const show = `
import sys
m = sys.modules.get("sitecustomize")
print([p for p in sys.path], getattr(m, "__file__", None), getattr(m, "OWN", None), sorted(n for n in sys.modules if not n.startswith("cvlab_hooks")))
try:
    import sitecustomize
    print("found")
except ImportError as error:
    print(repr(error))
`
	for _, c := range []struct{ name, own, inVenv string }{
		{"none of one's own", "", ""},
		{"in PYTHONPATH", "OWN = 'mine'\n", ""},
		{"in the environment", "", "import json\nOWN = 'the environment'\n"},
		{"in both", "OWN = 'mine'\n", "OWN = 'the environment'\n"},
		{"one that fails", "OWN = 1 / 0\n", ""},
		{"one that misses a package", "import nothing_of_that_name\n", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			own := t.TempDir()
			env := map[string]string{}
			if c.own != "" {
				write(t, filepath.Join(own, "sitecustomize.py"), c.own)
				env["PYTHONPATH"] = own
			}
			if at := filepath.Join(packages[0], "sitecustomize.py"); c.inVenv != "" {
				write(t, at, c.inVenv)
				defer os.Remove(at)
			}
			for _, python := range []string{"/usr/bin/python3", filepath.Join(venv, "bin/python")} {
				plain := exec.CommandContext(t.Context(), python, "-u", "-B", "-c", show) // runs are unbuffered
				plain.Dir = own
				plain.Env = append(os.Environ(), "PYTHONPATH="+env["PYTHONPATH"])
				want, wantErr := plain.CombinedOutput()
				got, gotErr := pythonOfARun(t, w, python, own, show, env)
				if diff := cmp.Diff(string(want), got); diff != "" || fmt.Sprint(wantErr) != fmt.Sprint(gotErr) {
					t.Errorf("%s, %v and %v: %s", python, wantErr, gotErr, diff)
				}
			}
		})
	}
}

func TestWhatPythonReadsIsRestoredForTheNextRun(t *testing.T) {
	w := barePreparer(t, Kit{})
	dir, err := w.python.writePython()
	must(t, err)
	path := filepath.Join(dir, "sitecustomize.py")
	want, err := os.ReadFile(path)
	must(t, err)
	for _, spoil := range []func() error{func() error { return os.WriteFile(path, nil, 0o644) }, func() error { return os.RemoveAll(dir) }} {
		must(t, spoil())
		_, err = w.python.writePython()
		must(t, err)
		if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%d bytes, %v; want %d", len(got), err, len(want))
		}
	}
}

// checkHooks runs a script of testdata that asserts what the hooks do, and ends by printing "ok".
func checkHooks(t *testing.T, python, script string) {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("testdata", script))
	must(t, err)
	dir := t.TempDir()
	env := map[string]string{"CVLAB_FACTS": filepath.Join(dir, "facts"), "OMP_NUM_THREADS": "1"}
	out := output(t, attemptOn(t, "", dir, python+" -B "+path, env))
	if !strings.HasSuffix(out, "ok\n") || strings.Contains(out, "cvlab: cannot") {
		t.Errorf("%s printed:\n%s", script, out)
	}
}

func TestSavesAndLoadsAreObservedInvisibly(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	checkHooks(t, needs.Python(t, "torch"), "observed.py")
}

func TestSavesRecordHowFarTheOutputHadCome(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	checkHooks(t, needs.Python(t, "torch"), "spans.py")
}
