//go:build full

package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/datadir"
)

// sequenceProject is a training that caches its preprocessing, as PyTorch Geometric does, and that
// silently does without whatever it does not find.
const sequenceProject = `mkdir -p data/raw pretrained; printf 'data/\npretrained/\nlocal.yaml\n.env\n' >.gitignore
echo 1 >data/raw/a.txt; echo w >pretrained/backbone.pth; echo 'lr: 1' >local.yaml; echo BATCH=1 >.env
echo 'SCALE = 1' >settings.py
cat >train.py <<'P'
import glob, os, pathlib, sys
from settings import SCALE
def read(name):
    return open(name).read().strip() if os.path.exists(name) else "none"
raw = [read(name) for name in sorted(glob.glob("data/raw/*"))]
if not os.path.exists("data/processed"):
    os.makedirs("data/processed")
    open("data/processed/x.txt", "w").write(f"{SCALE}*{raw}")
print("read", raw, read("data/processed/x.txt"), read("data/features.txt"), read("pretrained/backbone.pth"),
      read("local.yaml"), read(".env"), read(sys.argv[1]), os.environ.get("SEED"))
print("read", sorted(name for _, _, names in os.walk("data") for name in names), sorted(pathlib.Path("data").rglob("*.txt")))
print("read", sorted(os.popen("find data -type f")))
P
cat >prepare.py <<'P'
import os, shutil, sys
open("data/features.txt", "w").write(f"{sys.argv[1]}:{sorted(os.listdir('data/raw'))}")
shutil.rmtree("data/split", ignore_errors=True)
os.mkdir("data/split")
open("data/split/val.txt", "w").write(sys.argv[1])
P
`

// twins is a project that is used through cvlab, and a twin in which the same is typed without it.
type twins struct {
	petsLab
	*rand.Rand
	exports string
	typed   []string
	last    uint64 // the last training, if the code and the variables are still the same
	// frozen is the registered directory, whose edits a rerun does not see.
	frozen string
}

func (w *twins) in(dir, script string) string {
	w.t.Helper()
	return w.sh(fmt.Sprintf("cd ~/%s; export PYTHONDONTWRITEBYTECODE=1; %s %s", dir, w.exports, script))
}

// both types a command in both projects.
func (w *twins) both(script string) {
	w.typed = append(w.typed, script)
	w.in("twin", script)
	w.in("work", script)
}

// compare types a command in the twin and its counterpart in the project, and returns the output of
// the latter.
func (w *twins) compare(plain, queued string) string {
	w.t.Helper()
	w.typed = append(w.typed, w.exports+queued)
	const files = `; find data -type f | sort | xargs -r tail -v | sed 's/^/read /'`
	lines := regexp.MustCompile(`(?m)^read .*`)
	want, got := w.in("twin", plain+files), w.in("work", queued+files)
	if diff := cmp.Diff(lines.FindAllString(want, -1), lines.FindAllString(got, -1)); diff != "" || w.t.Failed() {
		w.t.Fatalf("after\n%s\nthe run or the data differs from the terminal's:\n%s\n%s", strings.Join(w.typed, "\n"), diff, got)
	}
	return got
}

func (w *twins) step(n int) {
	const train = systemPython + " train.py ~/weights.pth"
	prepare := fmt.Sprintf("%s prepare.py %d", systemPython, n)
	run := func() string { return "run --no-snapshot --device " + pickOne(w.Rand, "m1", "m2", "m2", "m3") }
	edit := strings.ReplaceAll(pickOne(w.Rand,
		"echo N >data/raw/a.txt", "echo N >data/raw/N.txt", "rm -f data/raw/a.txt", "rm -rf data/processed", "rm -f data/features.txt",
		"echo N >~/weights.pth", "echo 'SCALE = N' >settings.py; rm -rf data/processed", "echo N >pretrained/backbone.pth",
		"echo 'lr: N' >local.yaml", "echo BATCH=N >.env", "export SEED=N;",
	), "N", strconv.Itoa(n))
	isData := strings.Contains(edit, " >data/") || strings.HasPrefix(edit, "rm ")
	if !isData || (w.frozen != "" && strings.Contains(edit, w.frozen)) {
		w.last = 0
	}
	if strings.HasPrefix(edit, "export") {
		w.exports = edit
	} else {
		w.both(edit)
	}
	switch kind := w.IntN(5); {
	case n == 8:
		w.compare(train, w.interrupt(train))
	case kind == 0:
		w.compare(prepare, run()+" -f -- "+prepare)
	case kind == 1:
		w.compare(prepare+"; "+train, fmt.Sprintf("%s --name step%d -- %s; %s -f --after step%[2]d -- %[5]s", run(), w.Uint32(), prepare, run(), train))
	case kind == 2 && w.last != 0:
		w.compare(train, "cvlab rerun -f --device m3 "+word(w.last))
	default:
		w.last = w.first(w.compare(train, run()+" -f -- "+train))
	}
}

// interrupt submits a command, and restarts its machine just before it begins. It returns the command
// that prints its output.
func (w *twins) interrupt(command string) string {
	name := "go" + word(w.Uint64())
	id := w.first(w.in("work", "run --no-snapshot --device m2 -- sh -c '"+w.gate(name)+"; "+command+"'"))
	w.eventually(time.Minute, "the run's start", func() bool { return len(w.witnessed(id)) == 1 })
	m := w.machines[1]
	m.kill()
	w.eventually(time.Minute, "the node's end", func() bool { // kill waits only for its wrapper
		lock, err := datadir.Lock(m.Dir)
		return err == nil && lock.Close() == nil
	})
	w.must(os.WriteFile(w.witness+"/"+name, nil, 0o644))
	m.restart()
	return "cvlab wait " + word(id) + "; cvlab logs " + word(id)
}

func TestARunReadsWhatTheTerminalReads(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	needs.Program(t, systemPython, "python3")
	seed, _ := strconv.ParseUint(os.Getenv("RAPID_SEED"), 10, 64)
	for name, c := range map[string]struct{ setup, registered string }{
		"ignored": {},
		"tracked": {setup: `echo l >data/labels.csv; sed -i 's,^data/$,data/*\n!data/labels.csv,' .gitignore`},
		"dataset": {setup: "echo b >data/raw/b.txt", registered: "data/raw"}, // an emptied original keeps its version
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := &twins{petsLab: newPetsLab(t, diskOptions{ordinary: true}), Rand: rand.New(rand.NewPCG(seed, uint64(name[0]))), frozen: c.registered}
			w.sh("mkdir ~/twin ~/work; echo w >~/weights.pth")
			w.both(sequenceProject + c.setup)
			if c.registered != "" {
				w.in("work", "cvlab dataset add raw "+c.registered)
			}
			w.typeAmongStaleCopies()
		})
	}
}

func (w *twins) typeAmongStaleCopies() {
	w.mustOn(w.machines[1], "mkdir -p work/data/raw work/data/processed; for f in raw/a.txt raw/old.txt processed/x.txt features.txt; do echo stale >work/data/$f; done; echo stale >weights.pth")
	for n := range 12 {
		w.step(n + 2)
	}
	if out := w.mustOn(w.machines[1], "cat work/data/*/* work/data/features.txt weights.pth"); out != strings.Repeat("stale\n", 5) {
		w.t.Errorf("another machine's own files have changed:\n%s", out)
	}
	w.mustOn(w.machines[2], "test ! -e weights.pth")
}

// gate is a shell command that tells the test where it runs, and waits for a file in the witness.
func (l petsLab) gate(name string) string {
	return fmt.Sprintf(`echo $CVLAB_NODE >>%s/$CVLAB_EXPERIMENT; until [ -e %[1]s/%s ]; do sleep 0.1; done`, l.witness, name)
}

// whileRunning submits a script, and types a command while the run waits in its middle.
func (l petsLab) whileRunning(flags, before, after, typed string) uint64 {
	l.t.Helper()
	name := "go" + word(rand.Uint64())
	l.sh(fmt.Sprintf("cat >job.sh <<'J'\n%s\n%s\n%s\nJ", before, l.gate(name), after))
	id := l.first(l.sh("run " + flags + " -- sh -e job.sh"))
	l.eventually(time.Minute, "the run's start", func() bool { return len(l.witnessed(id)) == 1 })
	l.sh(strings.ReplaceAll(typed, "RUN", word(id)))
	l.must(os.WriteFile(l.witness+"/"+name, nil, 0o644))
	return id
}

func TestWritesComeBackToTheSubmitter(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newViewLab(t, diskOptions{})
	l.sh("chown -R " + l.owner + ":" + l.owner + " ~/project; git config --global safe.directory '*'")
	wait := func(id uint64) string { return "cvlab wait " + word(id) + " || true; cvlab show " + word(id) + "; " }

	// Nothing is read while no other machine needs it.
	l.sh("run -f --device m1 -- sh count.sh", "m1 sees 6 images")
	if scans, _ := os.ReadDir(l.machines[0].Dir + "/trees/scans"); len(scans) > 0 {
		t.Error("the data was scanned")
	}

	// Her edit stays, and the rest arrives with her account.
	id := l.whileRunning("--device m2", "mkdir data/new; echo run | tee data/new/a data/pets/cat/1.png data/pets/cat/2.png; ln -s a data/new/link",
		"rm data/pets/dog/1.png", "echo mine >data/pets/cat/1.png")
	l.sh(wait(id)+"cat data/new/link data/pets/cat/[12].png data/pets/dog/1.png; stat -c %u data/new/a; ls -A data",
		"cat/1.png has changed since", "cvlab get "+word(id)+" dataset-writes-1/data/. -o "+l.local+"/project/data", "run\nmine\nrun\n1\n"+l.owner+"\nnew\npets\n")

	// A successor starts with all of it, also on her machine.
	l.sh("echo 'cat data/pets/cat/1.png; ls data/pets/dog' >next.sh; run -f --device m1 --after "+word(id)+" -- sh next.sh", "run\n2.png\n3.png\n")

	// An old run does not bring back a cache, whether its code or its data has changed.
	l.sh("touch prepare.R")
	for edit, reason := range map[string]string{"echo true >>job.sh": "job.sh differs", "echo 1 >prepare.R": "prepare.R differs", "rm data/new/a": "new/a has changed"} {
		id = l.whileRunning("--device m2", "ls data; mkdir data/cache; echo old >data/cache/x", "", edit)
		l.sh(wait(id)+"test ! -e data/cache", reason)
	}
	id = l.whileRunning("--device m2", "mkdir data/cache; echo half >data/cache/x", "false", "true")
	l.sh(wait(id)+"test ! -e data/cache", "did not complete")

	// Parallel runs may write the same.
	l.sh(`echo '[ -e data/cache ] || { mkdir data/cache; echo same >data/cache/x; }; echo $1 >data/cache/seed$1' >job.sh`)
	id = l.first(l.sh("run --name seeds --device m3 --set seed='[1,2,3]' -- sh job.sh {seed}; cvlab wait --sweep seeds; ls data/cache", "seed1\nseed2\nseed3\nx\n"))
	if out := l.sh("cvlab show " + word(id) + "; cvlab show " + word(id+1)); strings.Contains(out, "are not in the directory") {
		t.Errorf("equal files are reported:\n%s", out)
	}

	// A colleague's rerun writes nothing there, even on her machine.
	l.sh("cvlab project set default --share-code; rm -r data/cache; chmod -R a+rwX data")
	l.sh(l.users[1]+"cvlab rerun -f --device m1 "+word(id)+"; test ! -e data/cache", "another member's")

	l.rebuildsWhatIsOutOfDate()

	// cvlab-kit runs beside its code, and reaches the copy through two links.
	l.sh("sh -ec '"+strings.ReplaceAll(smallKit, "'", `'"'"'`)+"mkdir -p data/pets; echo 1 >data/pets/a' ~/kit; chown -R "+l.owner+" ~/kit; cd ~/kit; run -f --yes --python none --device m2 config.yaml; ls data", "sees pets .", "cifar\npets")

	l.continuesWithItsData()
}

// rebuildsWhatIsOutOfDate follows stanfordnlp/GloVe, whose demo.sh runs make and then names its ignored
// build directory.
func (l viewLab) rebuildsWhatIsOutOfDate() {
	needs.Program(l.t, "make", "make")
	l.sh(`mkdir -p ~/glove/build ~/glove/data; cd ~/glove; git init -q; printf 'build\ndata\n' >.gitignore
printf 'all: build/a data/b build/c\nbuild/a data/b: src\n\tcp src $@\nbuild/c: kept\n\tfalse\n' >Makefile
echo 'make -s; cat build/a data/b build/c' >demo.sh; echo new >src; echo old | tee build/a data/b >build/c
touch -d 2020-01-01 kept; touch -d 2021-01-01 build/[ac] data/b; touch -d 2022-01-01 src; chown -R `+l.owner+` .
run -f --device m2 -- sh -e demo.sh`, "new\nnew\nold\n")
}

// continuesWithItsData moves a run after its data has changed, and completes it while the submitting
// machine is off.
func (l viewLab) continuesWithItsData() {
	first, second := l.machines[0], l.machines[1]
	first.must("machine", "drain", first.Name)
	first.must("machine", "drain", l.machines[2].Name)
	l.sh(fmt.Sprintf("cat >job.sh <<'J'\necho $CVLAB_NODE >>data/visits; %s; cat data/visits; ls data\nJ", l.gate("last")))
	id := l.first(l.sh("run -- sh job.sh"))
	l.eventually(time.Minute, "the first attempt", func() bool { return len(l.witnessed(id)) == 1 })
	l.sh("touch data/later")
	waiting := l.first(l.sh("run --hold -- sh count.sh"))
	first.must("machine", "resume", l.machines[2].Name)
	first.must("machine", "drain", second.Name, "--now", "--yes")
	l.eventually(time.Minute, "the second attempt", func() bool { return len(l.witnessed(id)) == 2 })
	first.kill()
	l.must(os.WriteFile(l.witness+"/last", nil, 0o644))
	l.waitStatus(second, id, fsm.Completed)
	if out := second.must("logs", word(id)); !strings.Contains(out, "m2\nm3\n") || strings.Contains(out, "later") {
		l.t.Errorf("the second attempt has read:\n%s", out)
	}
	second.must("release", word(waiting))
	l.eventually(time.Minute, "the reason of the wait", func() bool { return strings.Contains(second.must("why", word(waiting)), "m1, which is offline") })
	first.start("up")
	l.waitStatus(second, waiting, fsm.Completed)
	l.sh("cvlab wait "+word(id)+"; cat data/visits", "m2\nm3\n")
}
