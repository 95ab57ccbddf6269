//go:build full

package prepare

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// jerry8137/ccbda_hw2 collects its images with os.walk("./data"), and split_data.py of
// WZMIAOMIAO/deep-learning-for-image-processing begins with shutil.rmtree. The datasets library of
// Hugging Face searches with fsspec.
const searchesItsData = `
import fsspec, os, pickle, shutil
from pathlib import Path
def show(found): print(sorted(map(str, found)))
def steps(walk): return [(str(top), sorted(inner), sorted(files)) for top, inner, files in walk]
for top in "data", "./data/", b"data", Path("."), "data/raw", "absent":
    show(steps(os.walk(top)))
print([top for top, _, _ in os.walk("data", topdown=False) if "sub" in top or top == "data"])
for top, inner, files in os.walk("data"):
    inner[:] = sorted(set(inner) - {"raw"})
    print(top)
for pattern in "*.png", "*", "sub/*", "raw":
    show(Path("data").rglob(pattern))
for pattern in "**/*.png", "data/**/*.png", "*/**/b.png", "data/*/*.png":
    show(Path(".").glob(pattern))
show(map(os.path.relpath, fsspec.filesystem("file").glob("data/**")))
if hasattr(Path, "walk"):
    show(steps(Path("data").walk()))
assert pickle.loads(pickle.dumps(os.walk)) is os.walk and shutil.rmtree.avoids_symlink_attacks
shutil.rmtree(Path("data/val"))
shutil.rmtree("data/raw/", ignore_errors=True)
shutil.rmtree("data/coco", ignore_errors=True)
show(os.listdir("data"))
`

// The recipes of Kaldi and WeNet list their recordings with find.
const findsItsData = `
show() { echo "find $*"; find "$@" | sort; }
for start in data data/ ./data/raw data/raw/sub . data/coco data/shipped; do show $start -name '*.png'; done
show data/raw data/val -type f; show data -type f; show data; show -name b.png; show data -mindepth 1 -maxdepth 2
show data -name raw -prune -o -type f -print; show data ! -type d -name '*.png' -exec basename {} ';'; show -L data -type f
mv data/coco data/shipped .; show data -mindepth 2 -type f; show data -depth -name '*.png'; mv coco shipped data
find data/val -name c.png -delete; find data/shipped -delete; ls data/val/ ../disk ../../disk 2>/dev/null | grep png
`

func TestLinksToDataPassForDirectories(t *testing.T) {
	t.Parallel()
	python := needs.Python(t, "fsspec")
	dir := t.TempDir()
	script, _ := filepath.Abs("datasets/find.sh")
	setup := exec.CommandContext(t.Context(), "sh", "-ec", `mkdir -p disk original/data/raw/sub original/data/val run/code/data
(cd original/data; touch labels.csv raw/a.png raw/sub/b.png val/c.png ../../disk/d.png; ln -s "$PWD/../../disk" coco; ln -s "$PWD/../../disk" shipped)
cp -a original twin; cp -a original/data/labels.csv original/data/shipped run/code/data
for name in raw val coco; do ln -s "$PWD/original/data/$name" run/code/data; done
install -m 755 "$0" find`, script)
	setup.Dir = dir
	if out, err := setup.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	w := barePreparer(t, Kit{})
	code := filepath.Join(dir, "run", "code")
	env := map[string]string{"CVLAB_CODE_ORIGIN": dir + "/original", "CVLAB_CODE_ROOT": code, "PATH": dir + ":" + os.Getenv("PATH")}
	for _, program := range []string{fmt.Sprintf("import os; os.system(%q)", findsItsData), searchesItsData} {
		want, err := pythonOfARun(t, w, python, dir+"/twin", program, nil)
		if err != nil || !strings.Contains(want, "sub/b.png") {
			t.Fatalf("%v: %s", err, want)
		}
		if got, _ := pythonOfARun(t, w, python, code, program, env); got != want {
			t.Errorf("the run differs from the terminal:\n%s", cmp.Diff(want, got))
		}
	}
	if _, err := os.Stat(dir + "/original/data/raw/a.png"); err != nil {
		t.Error(err)
	}
}
