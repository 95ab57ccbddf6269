//go:build full

package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// computedPaths are programs whose paths no search of the sources finds. The submitter's home has
// their data with the content "new", and that of m2 has less of it with "old".
var computedPaths = []struct{ name, files, code string }{
	// amdegroot/ssd.pytorch joins its root to a variable.
	{"listing", "voc/a/1.jpg voc/b/2.jpg", `show(*sorted(glob.glob(os.path.join(home, "voc", "*", "*"))))`},
	{"hidden", ".keras/datasets/cats/1.jpg .keras/datasets/cats/2.jpg", `show(*sorted(Path(home, ".keras", "datasets", "cats").rglob("*.jpg")))`},
	// The lists of pjreddie/darknet have absolute paths.
	{"list", "set/list.txt set/images/1.jpg set/images/2.jpg", `show(f"{home}/set/list.txt", *(f"{home}/set/images/{i}.jpg" for i in (1, 2)))`},
	{"optional", "nets/vgg.pth nets/resnet.pth", `show(*filter(Path.is_file, [Path(home, "nets", "resnet.pth")]))`},
	{"split", "splits/other.txt splits/val.txt", `split = Path(home, "splits", "val.txt")
if not split.exists():
    split.parent.mkdir(exist_ok=True)
    split.write_text("random")
show(split)`},
	// mseitzer/pytorch-fid reads the images that a training has written.
	{"outputs", "outputs/fake/1.png outputs/fake/2.png", `show(*sorted(Path(home, "outputs", "fake").glob("*.png")))`},
	{"checkpoint", "runs/a/best.pt", `show(home + "/runs/a/best.pt")`},
}

const showFiles = `import glob, os, sys
from pathlib import Path
home = os.environ["HOME"]
def show(*paths):
    print("read", [open(path).read().strip() for path in paths])
`

func TestDataAtComputedPathsFollows(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	needs.Program(t, systemPython, "python3")
	for name, o := range map[string]diskOptions{"root": {}, "ordinary": {ordinary: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := computedLab{viewLab: newViewLab(t, o)}
			l.sh("chown " + l.owner + " ~")
			l.write(`print("read", home)`)
			home, _ := l.submit("--device m2")
			l.homes = [2]string{l.local, strings.TrimPrefix(home, "read ")}
			for _, c := range computedPaths {
				l.put(0, "new", c.files)
				l.put(1, "old", strings.Fields(c.files)[0])
				l.write(c.code)
				want := l.lastRead(l.sh(systemPython + " job.py"))
				for _, machine := range []string{"m2", "m3"} {
					if got, _ := l.submit("--device " + machine); got != want {
						t.Errorf("%s on %s: got %s, want %s", c.name, machine, got, want)
					}
				}
			}
			l.startsOnlyOnce()
			l.returnsItsCache()
			l.forgetsWhatSheHasDeleted()
			l.findsWhatWasNotShipped()
			l.judgesRunningSiblings()
			l.keepsProgress()
			l.forgetsWhatItMadeOfStaleData()
			if !o.ordinary {
				l.put(0, "new", "sheets/1.csv")
				l.put(1, "old", "sheets/1.csv")
				l.write(`os.system("echo read $(cd; cat shee''ts/1.csv)")`)
				l.expect("--device m2", "read new", 2)
			}
		})
	}
}

type computedLab struct {
	viewLab
	// homes are those of the terminal and of the runs on m2, where the owner may have no account.
	homes [2]string
}

// put writes files into a machine's home.
func (l computedLab) put(machine int, content, files string) {
	l.t.Helper()
	script := fmt.Sprintf("cd %s; for f in %s; do mkdir -p $(dirname $f); echo %s >$f; chown -R %s ${f%%%%/*}; done", l.homes[machine], files, content, l.owner)
	l.mustOn(l.machines[machine], script)
}

func (l computedLab) write(code string) {
	l.t.Helper()
	l.sh("cat >job.py <<'P'\n" + showFiles + code + "\nP")
}

func (l computedLab) lastRead(out string) string {
	l.t.Helper()
	lines := regexp.MustCompile(`(?m)^read .*`).FindAllString(out, -1)
	if len(lines) == 0 {
		l.t.Fatalf("nothing was read:\n%s", out)
	}
	return lines[len(lines)-1]
}

func (l computedLab) submit(flags string) (read string, id uint64) {
	l.t.Helper()
	out := l.sh("run --no-snapshot -f " + flags + " -- " + systemPython + " job.py")
	return l.lastRead(out), l.first(out)
}

func (l computedLab) expect(flags, want string, attempts int) uint64 {
	l.t.Helper()
	got, id := l.submit(flags)
	if got != want {
		l.t.Errorf("%s: got %s, want %s", flags, got, want)
	}
	l.sh("cvlab show --json "+word(id), fmt.Sprintf(`"attempt": %d,`, attempts))
	return id
}

// startsOnlyOnce has the paths that are no reason for another attempt.
func (l computedLab) startsOnlyOnce() {
	l.put(0, "same", "equal/1.jpg")
	l.put(1, "same", "equal/1.jpg")
	l.put(1, "own", "only/1.jpg")
	l.put(0, "new", "trained/last.pt results/best.pt keys/.netrc")
	l.write(`show(home + "/equal/1.jpg", home + "/only/1.jpg", *glob.glob(home + "/trained/*"), *glob.glob(home + "/results/*"),
    *filter(os.path.exists, [home + "/trained/last.pt", home + "/keys/.netrc"]))`)
	l.expect("--device m2", "read ['same', 'own']", 1)

	l.write(computedPaths[0].code)
	l.expect("--device m2 --local-data none", "read ['old']", 1)
	id := l.expect("--device m2", "read ['new', 'new']", 2)
	l.sh("cvlab show "+word(id), l.local+"/voc", "m2 lacks what m1 has")
	l.sh("cvlab show --json "+word(l.first(l.sh("cvlab rerun -f --device m3 "+word(id)))), `"attempt": 1,`)

	// A dataset's owner gets her edits, and its original gets no writes.
	l.sh("cvlab dataset add voc ~/voc")
	l.put(0, "edited", "voc/a/1.jpg")
	l.write(computedPaths[0].code + "\nopen(home + '/voc/index', 'w')")
	l.expect("--device m3", "read ['edited', 'new']", 2)
	l.sh("test ! -e ~/voc/index")
}

// returnsItsCache does not reuse a cache that she cannot see.
func (l computedLab) returnsItsCache() {
	for machine := range 2 {
		l.put(machine, "", ".cache/other")
	}
	for n := range 3 {
		l.write(fmt.Sprintf(`cache = Path(home, ".cache", "features", "x.npy")
if not cache.exists():
    cache.parent.mkdir(exist_ok=True)
    cache.write_text("%d")
show(cache)`, n))
		l.expect("--device m2", fmt.Sprintf("read ['%d']", min(n, 1)), min(n+1, 2))
	}
	l.sh("cat ~/.cache/features/x.npy", "1")
}

// forgetsWhatSheHasDeleted has files that no directory of the submission covers.
func (l computedLab) forgetsWhatSheHasDeleted() {
	const program = `made = Path(home, %q)
if not made.exists():
    made.parent.mkdir(parents=True, exist_ok=True)
    made.with_suffix(".txt").write_text("beside")
    made.write_text("%s")
show(made)
`
	l.write(fmt.Sprintf(program, "feat.npy", "old"))
	l.expect("--device m2", "read ['old']", 1)
	l.sh("cat ~/feat.npy ~/feat.txt", "oldbeside")
	l.write(fmt.Sprintf(program, "feat.npy", "new"))
	l.expect("--device m2", "read ['old']", 1)
	l.expect("--device m3", "read ['old']", 2)
	l.sh("rm ~/feat.npy ~/feat.txt")
	l.sh("cvlab show "+word(l.expect("--device m2", "read ['new']", 2)), "feat.npy.discarded-")
	l.sh("cat ~/feat.npy; rm ~/feat.npy ~/feat.txt", "new")
	for n := range 2 { // where a copy has been
		l.write(fmt.Sprintf(program, "feat.npy", fmt.Sprint(n)))
		l.expect("--device m3", fmt.Sprintf("read ['%d']", n), n+1)
		l.sh("rm ~/feat.npy ~/feat.txt")
	}

	// The users of datasets.load_from_disk test for a directory, so an empty one would not do.
	for n := range 2 {
		l.write(fmt.Sprintf(`made = Path(home, "tokenized", "train", "0.arrow")
if not made.parents[1].exists():
    made.parent.mkdir(parents=True)
    made.write_text("%d")
show(made)`, n))
		l.expect("--device m2", fmt.Sprintf("read ['%d']", n), n+1)
		l.sh("echo has $(cat ~/tokenized/train/0.arrow); rm -r ~/tokenized", fmt.Sprint("has ", n))
	}

	// A training resumes by itself, and soon saves again.
	for n := range 3 {
		l.write(fmt.Sprintf(program+"made.write_text('trained')", "runs/b/last.pt", fmt.Sprint(n)))
		id := l.expect("--device m2", fmt.Sprintf("read ['%d']", n), min(n+1, 2))
		l.sh("rm -rf ~/runs/b; cvlab delete --yes " + word(id))
	}
}

// findsWhatWasNotShipped has relative paths, which a run also lacks on the submitting machine.
// salesforce/awd-lstm-lm names its corpus after a hash, and makes a new one if that is missing.
func (l computedLab) findsWhatWasNotShipped() {
	l.sh(`git init -q; printf '*.pth\n*.pkl\ncora*\n' >>.gitignore; mkdir cora ../pubmed
for f in vgg.pth last.pth cora.pkl cora/1.txt ../pubmed/1.txt; do echo hers >$f; done`)
	for _, machine := range []string{"m1", "m2"} {
		l.write(`def some(*paths):
    return [path for path in paths if os.path.exists(path)]
name = lambda text: text[::-1]
found = some(name("ggv") + ".pth", name("tsal") + ".pth", *glob.glob(name("aroc") + "/*"), f"../{name('dembup')}/1.txt")
if not some(split := name("aroc") + ".pkl"):
    Path(split).write_text("random")
show(split, *found)
for weights in some(name("ggv") + ".pth"):
    Path(weights).write_text("trained")`)
		l.expect("--device "+machine, "read ['hers', 'hers', 'hers', 'hers']", 2)
		l.sh("cat vgg.pth", "hers")
	}

	// accelerate's cv_example.py lists its images. They are gone from the run's directory once it has ended.
	l.sh("mkdir -p images/cat; echo hers >images/cat/1.jpg")
	l.write(`show(*(f"images/{name}/1.jpg" for name in os.listdir("images")))`)
	l.expect("--device m2", "read ['hers']", 1)
}

// judgesRunningSiblings lets a run go on until its sibling has restarted with the file that both lack.
func (l computedLab) judgesRunningSiblings() {
	gates := filepath.Join(filepath.Dir(l.local), "gates")
	if err := errors.Join(os.Mkdir(gates, 0o777), os.Chmod(gates, 0o777)); err != nil {
		l.t.Fatal(err)
	}
	l.write(fmt.Sprintf(`import select
def wait(name):
    while not os.access(%[1]q + "/" + name, os.F_OK):
        select.select([], [], [], 0.02)
Path(%[1]q, sys.argv[-1] + "-" + os.environ["CVLAB_ATTEMPT"]).touch()
wait("2-1" if sys.argv[-1] == "1" else "1-2")
show(*filter(os.path.exists, ["ggv"[::-1] + ".pth"]))`, gates))
	first := l.first(l.sh("run --no-snapshot --set 'seed=[1,2]' -- " + systemPython + " job.py {seed}"))
	for _, id := range []uint64{first, first + 1} {
		l.sh("cvlab wait "+word(id)+"; cvlab logs "+word(id), "read ['hers']")
	}
}

// keepsProgress continues a run that has failed for lack of its test set.
func (l computedLab) keepsProgress() {
	l.put(0, "new", "tests/1.txt")
	l.write(`if not os.path.exists("last.pt"):
    Path("last.pt").write_text(os.environ["CVLAB_ATTEMPT"])
show("last.pt", home + "/tests/1.txt")`)
	l.expect("--device m3", "read ['1', 'new']", 2)
}

func (l computedLab) forgetsWhatItMadeOfStaleData() {
	l.put(0, "new", "texts/1.txt")
	l.put(1, "old", "texts/1.txt")
	for _, made := range []string{`Path("data", "x.npy")`, `Path(home, "derived", "x.npy")`, `Path("last.pt")`, `Path(home, "exp", "last.pt")`, `Path(home, "x.npy")`} {
		l.write(`made = ` + made + `
if not made.exists():
    made.parent.mkdir(exist_ok=True)
    made.write_text(Path(home, "texts", "1.txt").read_text())
show(made)`)
		if got, _ := l.submit("--device m2"); got != "read ['new']" {
			l.t.Errorf("%s: got %s, want what it makes of the new data", made, got)
		}
	}
}
