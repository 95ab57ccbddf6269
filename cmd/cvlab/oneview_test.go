//go:build full

package main

import (
	"bytes"
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
)

// randomTree fills the directory set, and another beside it to which some of its links lead.
type randomTree struct {
	*lab
	*rand.Rand
	// real is their parent as the test sees it, and visible as its machine does.
	real, visible string
	// targets lists the complete entries, so that no link leads to a directory that contains it.
	targets []string
}

func pickOne[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func (g *randomTree) fill(dir string, depth int) {
	g.must(os.Mkdir(filepath.Join(g.real, dir), 0o755))
	for i := range 5 + g.IntN(4) {
		name := dir + "/" + strconv.Itoa(i) + pickOne(g.Rand, ".jpg", " a,b:c", "고양이", "\xb0\xed", "\n", ".lock", ".cache")
		at := filepath.Join(g.real, name)
		switch kind := g.IntN(12); {
		case kind < 2 && depth > 0:
			g.fill(name, depth-1)
			continue
		case kind < 2:
			g.must(os.Mkdir(at, 0o755))
		case kind < 6 && len(g.targets) > 0:
			target := pickOne(g.Rand, g.targets...)
			relative, err := filepath.Rel(dir, target)
			g.must(errors.Join(err, os.Symlink(pickOne(g.Rand, relative, relative, filepath.Join(g.visible, target), "missing"), at)))
		default:
			g.must(os.WriteFile(at, bytes.Repeat([]byte{'a' + byte(g.IntN(2))}, pickOne(g.Rand, 0, 7, 7, 5000)), 0o600))
			if kind == 6 {
				g.must(os.Truncate(at, 5<<20))
			}
			if kind == 7 {
				g.must(os.Link(at, at+".twin"))
			}
			g.must(os.Chmod(at, pickOne[fs.FileMode](g.Rand, 0o644, 0o644, 0o664, 0o666, 0o600, 0o444, 0o755)))
			g.must(os.Chtimes(at, time.Time{}, time.Unix(16e8+g.Int64N(1e6), 0)))
		}
		g.targets = append(g.targets, name)
	}
	g.must(os.Chmod(filepath.Join(g.real, dir), pickOne[fs.FileMode](g.Rand, 0o755, 0o755, 0o775, 0o700, 0o555)))
	g.targets = append(g.targets, dir)
}

// viewLab is a lab in which datasets have their originals on the first machine.
type viewLab struct {
	petsLab
	owner string   // the user ID of the owner's runs
	users []string // shell commands that select the owner, and another member
}

func newViewLab(t *testing.T, o diskOptions) viewLab {
	l := viewLab{petsLab: newPetsLab(t, o), users: []string{""}}
	l.owner = strings.TrimSpace(l.sh(`run -f --device m1 -- id -u 2>&1 | grep -xE '[0-9]+'`))
	if !o.ordinary {
		l.users = append(l.users, "export CVLAB_TOKEN="+regexp.MustCompile(`cvu_\S+`).FindString(l.sh("cvlab token create --user bo"))+"; ")
	}
	return l
}

// asOwner returns the prefix of a command in the owner's terminal.
func (l viewLab) asOwner() string {
	if l.ordinary != 0 {
		return ""
	}
	return "setpriv --clear-groups --reuid " + l.owner + " --regid " + l.owner + " "
}

// register gives a directory of the home to the owner, and shares a part of it as a dataset.
func (l viewLab) register(name, below string) {
	l.t.Helper()
	l.must(exec.Command("chown", "-hR", l.owner+":"+l.owner, filepath.Join(l.localOf(l.machines[0]), name)).Run())
	l.sh("cvlab dataset add --lab " + name + " ~/" + name + below)
}

func TestARunCannotTellAnOriginalFromACopy(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	needs.Program(t, systemPython, "python3")
	first, _ := strconv.ParseUint(os.Getenv("RAPID_SEED"), 10, 64)
	for name, o := range map[string]diskOptions{"root": {}, "ordinary": {ordinary: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newViewLab(t, o)
			for i := range uint64(4) {
				l.comparesTrees(4*first + i)
			}
			l.opensDatabases()
			l.sharesTheLayerWithSessions()
			l.hidesNoOtherData()
			l.keepsWrites()
		})
	}
}

func (l viewLab) comparesTrees(seed uint64) {
	name := "tree" + word(seed)
	g := &randomTree{lab: l.lab, Rand: rand.New(rand.NewPCG(seed, 0)), real: filepath.Join(l.localOf(l.machines[0]), name), visible: filepath.Join(l.local, name)}
	l.must(os.MkdirAll(g.real+"/set", 0o755))
	l.must(os.Chmod(g.real, 0o750))
	g.fill("beside", 1)
	g.fill("set/val", 1)
	g.fill("set/train", 2)
	l.register(name, "/set")
	script, err := os.ReadFile("testdata/readtree.py")
	l.must(errors.Join(err, os.WriteFile(l.witness+"/readtree.py", script, 0o644)))

	expand := strings.NewReplacer("NAME", name, "SET", g.visible+"/set", "READ", systemPython+" "+l.witness+"/readtree.py").Replace
	lines := func(out, kinds string) []string {
		return regexp.MustCompile(`(?m)^(`+kinds+`) .*`).FindAllString(out, -1)
	}
	inTerminal := expand(l.asOwner() + "READ read SET SET SET SET/train SET/train")
	want := lines(l.sh(inTerminal, "read 4"), "read")
	if seed%2 == 1 {
		l.sh(expand(l.asOwner() + "touch SET/added.txt SET/added.lock"))
	}
	var changes []string
	for i, user := range l.users {
		for _, machine := range []string{"m1", "m2"} {
			out := l.sh(user+expand(`run -f --no-code --device `+machine+` --dataset NAME@1 --dataset NAME@1=/cvlab-test/all --dataset NAME@1:train=part \
				--dataset NAME@1:train=/cvlab-test/part --local-data none -- READ write data/NAME SET /cvlab-test/all part /cvlab-test/part`), "remove ")
			if diff := cmp.Diff(want, lines(out, "read")); diff != "" {
				l.t.Fatalf("seed %d, user %d (-terminal +%s):\n%s", seed, i, machine, diff)
			}
			got := lines(out, "entry|write|remove")
			if changes == nil {
				changes = got
			}
			if diff := cmp.Diff(changes, got); diff != "" {
				l.t.Fatalf("seed %d (-the owner on m1 +user %d on %s):\n%s", seed, i, machine, diff)
			}
		}
	}
	if diff := cmp.Diff(want, lines(l.sh(expand("rm -f SET/added.*; ")+inTerminal), "read")); diff != "" {
		l.t.Fatalf("seed %d: the runs changed the original:\n%s", seed, diff)
	}
}

// opensDatabases uses LMDB and SQLite, whose readers write beside the data.
func (l viewLab) opensDatabases() {
	python := needs.Python(l.t, "lmdb")
	l.sh(`mkdir ~/db; cat >db.py <<'END'
import lmdb, sqlite3, sys
at, *values = sys.argv[1:]
with lmdb.open(at, map_size=1 << 34 if "first" in values else 0, readonly="first" not in values, writemap="first" in values) as env:
    with env.begin(write="first" in values) as t:
        record = t.put(b"k", b"record") if "first" in values else t.get(b"k")
with sqlite3.connect(at + "/index.db") as db:
    db.executescript("pragma journal_mode=wal; create table if not exists t(v)")
    db.executemany("insert into t values(?)", [(v,) for v in values])
    print(record, [v for v, in db.execute("select v from t")])
db.close()
END
` + python + ` db.py ~/db first; echo registered >~/db/labels.cache`)
	l.register("db", "")
	l.sh("echo 'rewritten by a reader' >~/db/labels.cache")
	l.sh(l.asOwner()+python+" db.py ~/db", "b'record' ['first']")
	for _, user := range l.users {
		for _, machine := range []string{"m1", "m2"} {
			l.sh(user+"run -f --local-data none --dataset db --device "+machine+" -- "+python+" db.py data/db mine", "b'record' ['first', 'mine']")
		}
	}
	l.sh(l.asOwner()+python+" db.py ~/db", "b'record' ['first']")
}

// sharesTheLayerWithSessions also checks what becomes of the files in a layer.
func (l viewLab) sharesTheLayerWithSessions() {
	id := l.first(l.sh(`run --device m2 --local-data none --dataset db -- sh -ec 'cd data/db; echo weights >last.pt; echo started >"$0/$CVLAB_EXPERIMENT"
until [ -e notes.txt ]; do sleep 0.1; done' ` + l.witness))
	l.eventually(time.Minute, "the run", func() bool { return len(l.witnessed(id)) > 0 })
	l.sh("cvlab exec "+word(id)+" -- sh -c 'cat data/db/last.pt; echo stop >data/db/notes.txt'", "weights")
	l.waitStatus(l.machines[0], id, fsm.Completed)
	l.sh("cvlab show "+word(id), "Warning", "dataset-writes-1/db/. -o "+l.local+"/db")
	l.sh("cvlab files "+word(id), "dataset-writes-1/db/last.pt", "dataset-writes-1/db/notes.txt")
	if left, err := filepath.Glob(filepath.Join(l.machines[1].Dir, "runs", "*", "state-*")); err != nil || len(left) > 0 {
		l.t.Errorf("layers remain: %v, %v", left, err)
	}
}

func (l viewLab) hidesNoOtherData() {
	l.mustOn(l.machines[2], "mkdir db; echo 'of m3' >db/.own")
	l.sh(`run -f --device m3 --local-data none --dataset db@1 -- sh -ec 'cd data/db; ls; cat labels.cache; cd "$0/../local"; cat db/.own' `+l.witness, "data.mdb", "registered\n", "of m3", "has other data")
}
