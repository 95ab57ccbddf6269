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
// Hugging Face searches with fsspec, and shutil.make_archive packs with tarfile.
const searchesItsData = `
import fsspec, os, pickle, shutil, tarfile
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
with tarfile.open(shutil.make_archive("../packed", "gztar", ".", "data")) as packed:
    show((m.name, m.type, m.size) for m in packed)
shutil.copytree("data", "../copied", symlinks=True, ignore=shutil.ignore_patterns("val"))
show((path, path.is_symlink()) for path in Path("../copied").glob("*"))
os.rename("data/raw", "data/moved"); os.symlink(os.path.realpath("data/val"), "data/made")
show(steps(os.walk("data")))
os.rename("data/moved", "data/raw"); os.remove("data/made")
assert pickle.loads(pickle.dumps(os.walk)) is os.walk and shutil.rmtree.avoids_symlink_attacks
shutil.rmtree(Path("data/val"))
shutil.rmtree("data/raw/", ignore_errors=True)
shutil.rmtree("data/coco", ignore_errors=True)
show(os.listdir("data"))
`

// The recipes of Kaldi and WeNet list their recordings with find.
const findsItsData = `
show() { echo "find $*"; find "$@" 2>/dev/null | sort; echo "${PIPESTATUS[0]}"; }
for start in data data/ ./data/raw data/raw/sub . data/coco data/shipped ''; do show "$start" -name '*.png'; done
show data/raw data/val -type f; show data -type f; show data; show; show -name b.png; show data -mindepth 1 -maxdepth 2
show data -name raw -prune -o -type f -print; show data ! -type d -name '*.png' -exec basename {} ';'; show -L data -type f
show data -type l; show data -mindepth 2 -type f; show data -mindepth 2 -maxdepth 2; show . -depth -name '*.png'
mv data/coco data/shipped ..; show data -mindepth 2 -printf '%P\n'; mv ../coco ../shipped data
mv data/raw data/moved; ln -s "$(realpath data/val)" data/made; show data -name '*.png'; mv data/moved data/raw; rm data/made
say() { echo "it's $root $1"; }; export -f say; root=mine show data -name a.png -exec bash -c 'say {}' ';'
show . -maxdepth 2 -name '*.png' -print -delete; show data -name '[bd].png' -print -delete
show data/val -delete; show data/shipped -delete; show data
`

// dataloader_test.sh of kierancarrigg/LUNA23-ISMI-Group7 stages data/ with cp -r, and prepare_data.sh
// of thanhthienle/whisper2 packs a part of it with tar. The regression tests of Bareos are installed
// with rsync -a data.
const copiesItsData = `
mv data/coco data/shipped ..; mkdir ../to
show() { echo "$*"; "$@"; (cd ../to; /usr/bin/find . -printf '%p %y\n' | sort); rm -r ../to; mkdir ../to; }
unpack() { tar "$@" | tar xf - -C ../to; }
for source in data data/ data/raw data/raw/ data/. data/big.bin .; do
	show cp -a "$source" ../to; show cp -rt ../to -- "$source"; show rsync -a "$source" ../to
	show unpack cf - "$source"
done
show cp -r data/* ../to; show cp -r -t ../to data; show rsync -rt data/* ../to; show unpack -c -f - -C data raw val
show unpack --exclude data/raw -cf - data; show rsync -a --exclude sub . ../to
ln -s "$(readlink ../coco)" mine; show rsync -a --exclude data . ../to; show unpack cf - --exclude=data .
cp -r data/raw data/work; rm data/work/a.png
mkdir -p ../new/data/raw; touch ../new/data/raw/new.png; tar cf - -C ../new data | tar xf -; ls data/raw
`

// linkedData has the same files for a terminal and a run, which has links to most of them.
const linkedData = `mkdir -p bin disk original/data/raw/sub original/data/val run/code/data terminal
(cd original/data; touch labels.csv raw/a.png raw/sub/b.png val/c.png ../../disk/d.png; echo big >big.bin)
for name in coco shipped; do ln -s "$PWD/disk" original/data/$name; done
cp -a original terminal/code; cp -a original/data/labels.csv original/data/shipped run/code/data
for name in raw val coco big.bin; do ln -s "$PWD/original/data/$name" run/code/data; done
for name in cp find rsync tar; do install -m 755 "$0" bin/$name; done`

func TestLinksToDataPassForDirectories(t *testing.T) {
	t.Parallel()
	python := needs.Python(t, "fsspec")
	needs.Program(t, "rsync", "rsync")
	script, _ := filepath.Abs("datasets/tools.sh")
	inBash := func(text string) string {
		return fmt.Sprintf("import os; os.execvp('bash', ['bash', '-c', %q])", text)
	}
	for name, program := range map[string]string{"Python": searchesItsData, "find": inBash(findsItsData), "copies": inBash(copiesItsData)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			setup := exec.CommandContext(t.Context(), "sh", "-ec", linkedData, script)
			setup.Dir = dir
			if out, err := setup.CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			w := barePreparer(t, Kit{})
			code := filepath.Join(dir, "run", "code")
			env := map[string]string{"CVLAB_CODE_ORIGIN": dir + "/original", "CVLAB_CODE_ROOT": code, "PATH": dir + "/bin:" + os.Getenv("PATH")}
			want, err := pythonOfARun(t, w, python, dir+"/terminal/code", program, nil)
			if err != nil || !strings.Contains(want, "sub/b.png") {
				t.Fatalf("%v: %s", err, want)
			}
			if got, _ := pythonOfARun(t, w, python, code, program, env); got != want {
				t.Errorf("the run differs from the terminal:\n%s", cmp.Diff(want, got))
			}
			if name == "copies" {
				if got, err := pythonOfARun(t, w, python, code, inBash("cp -r . ../to 2>&1"), env); err == nil || !strings.Contains(got, "as a link to your data") {
					t.Errorf("a copy of the project with the user's own link is not declined: %v: %s", err, got)
				}
			}
			for _, file := range []string{"original/data/raw/a.png", "disk/d.png"} {
				if _, err := os.Stat(filepath.Join(dir, file)); err != nil {
					t.Error(err)
				}
			}
		})
	}
}
