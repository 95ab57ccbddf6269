//go:build full

package main

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/datadir"
)

// writersWorld creates a project and its surroundings in the current directory.
const writersWorld = `mkdir -p work/data work/ignored own/old shared/old linked far
for set in own shared; do for name in edited removed old/1 old/2; do echo $name >$set/$name; done; done
repo=hf/hub/models--lab--tiny; mkdir -p $repo/blobs $repo/snapshots/a; echo weights >$repo/blobs/1
ln -s "$PWD/linked" work/link; chmod 777 work/data linked far
cd work; git init -q; printf 'data/\nignored/\n' >.gitignore; touch ignored/old`

// writablePlaces are the directories that a writer uses. BASE stands for the parent of the project.
var writablePlaces = []string{
	".", "ignored", "data", "link", "BASE/own", "BASE/shared", "BASE/far", "$HF_HUB_CACHE", "$HOME", "$HOME/.hidden",
}

// writerEndings are the ends of a writer's first attempt, and its last commands. A writer that gets
// a second attempt closes its file, which would always be held back as an unfinished save.
var writerEndings = []struct{ name, command string }{
	{"success", "echo finished"},
	{"failure", "exec 7>&-; echo finished; exit 3"},
	{"signal", "echo finished; kill -9 $$"},
	{"cancel", "echo finished; exec sleep 1000"},
	{"drain", "exec 7>&-; echo finished; exec sleep 1000"},
	{"crash", "exec 7>&-; echo finished; exec sleep 1000"},
}

// generateWriter returns a script that writes to every place. Each file has a line that begins with
// mark and occurs nowhere else.
func generateWriter(r *rand.Rand, mark string) string {
	var script strings.Builder
	for i, place := range writablePlaces {
		for j := range 1 + r.IntN(2) {
			id := fmt.Sprintf("%s-%d-%d", mark, i, j)
			dir := place + "/" + id + pickOne(r, "", "/cached_latents", "/a b/결과", "/tmp")
			name := pickOne(r, "model.pt", "config.json", "labels.cache", "data.lock", "answers", ".done", "1.png")
			fmt.Fprintf(&script, "d=\"%s\" f=%s id=%s; mkdir -p \"$d\"; %s\n", dir, name, id, pickOne(r,
				`echo $id >"$d/$f"`,
				`echo $id >"$d/part"; mv "$d/part" "$d/$f"`,
				`echo $id >part; mv part "$d/$f"`,
				`mkdir part; echo $id >part/$f; mv part "$d/whole"`,
				`echo $id >"$d/$f"; touch -d 2001-01-01 "$d/$f"`,
				`exec 7>"$d/$f"; echo $id >&7`,
				`for n in $(seq 20); do echo $id-$n >"$d/$n$f"; done`,
			))
		}
	}
	for _, set := range []string{"own", "shared"} {
		fmt.Fprintf(&script, "(cd BASE/%s; echo %s-%[1]s >>edited; %[3]s)\n", set, mark,
			pickOne(r, "rm removed", "rm -r old", "rm -r old; mkdir old; touch old/3", "mkdir empty; rm old/1"))
	}
	return script.String()
}

// listDatasets prints a digest of all that a program sees in the datasets.
const listDatasets = `for set in BASE/own BASE/shared; do (cd $set; find .; grep -r . .); done | LC_ALL=C sort | md5sum`

func TestEveryWrittenFileIsKeptOrNamed(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	needs.Program(t, "git", "git")
	seed, _ := strconv.ParseUint(os.Getenv("RAPID_SEED"), 10, 64)
	for i, name := range []string{"root", "ordinary"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newViewLab(t, diskOptions{ordinary: name == "ordinary"})
			l.mustOn(l.machines[0], writersWorld)
			for _, m := range l.machines[1:] {
				l.mustOn(m, "mkdir -m 777 linked far")
			}
			for _, set := range []string{"own", "shared", "hf"} {
				l.register(set, "")
			}
			r := rand.New(rand.NewPCG(seed, uint64(i)))
			for _, ending := range writerEndings {
				l.accountsForWriter(r, ending.name, ending.command)
			}
			l.sh(`cd; ! grep -r written own shared hf`)
		})
	}
}

// accountsForWriter runs one writer in a terminal and through cvlab.
func (l viewLab) accountsForWriter(r *rand.Rand, ending, last string) {
	mark := "written-" + ending
	script := generateWriter(r, mark)
	want, wantDatasets := l.writeInTerminal(script, mark)

	m := pickOne(r, l.machines...)
	if ending == "crash" { // the first machine has the terminal
		m = pickOne(r, l.machines[1:]...)
	}
	// The second user has registered no dataset.
	user := pickOne(r, l.users...)
	script = "set -e\nif [ $CVLAB_ATTEMPT != 1 ]; then " + listDatasets + "; exit; fi\n" + script + last
	script = strings.ReplaceAll(script, "BASE", l.local)
	l.must(os.WriteFile(filepath.Join(l.localOf(l.machines[0]), "work/write.sh"), []byte(script), 0o644))
	l.t.Logf("%s on %s:\n%s", ending, m.Name, script)
	others := slices.DeleteFunc(slices.Clone(l.machines), func(o *machine) bool { return o == m })
	l.sh("cvlab machine drain " + others[0].Name + "; cvlab machine drain " + others[1].Name)
	// The test's directories may be in /tmp, which would be exempt without TMPDIR.
	id := l.first(l.sh(user + `cd ~/work; run --env TMPDIR=/dev/shm --local-data none --dataset own=$HOME/own --dataset shared=$HOME/shared --dataset hf=$HOME/hf -- sh write.sh`))
	l.eventually(time.Minute, "the writer", func() bool { return strings.Contains(l.sh("cvlab logs "+word(id)+" || true"), "finished\n") })
	l.sh("cvlab machine resume " + others[0].Name + "; cvlab machine resume " + others[1].Name)
	fetched := filepath.Join(l.witness, ending)
	if l.endWriter(id, m, ending) {
		// An interruption right after the writes may pass for one in the middle of a save.
		if log := l.sh("cvlab logs " + word(id)); strings.Contains(log, "Held back: ") {
			l.sh(user + "cvlab get --all --attempt 1 " + word(id) + " -o " + fetched + "/1")
		} else if !strings.Contains(log, wantDatasets) {
			l.t.Errorf("%s: the second attempt sees other datasets:\n%s", ending, log)
		}
	}

	l.sh(user + "cvlab get --all " + word(id) + " -o " + fetched)
	found := markedFiles(l.t, fetched, mark)
	files := l.sh(user + "cvlab files " + word(id))
	for _, named := range regexp.MustCompile(m.Name+`:(/[^,;\n]+)`).FindAllStringSubmatch(files, -1) {
		path := strings.NewReplacer(l.local, l.localOf(m), m.args[1], m.Dir).Replace(named[1])
		there := markedFiles(l.t, path, mark)
		if len(there) == 0 && !strings.Contains(files, "may") {
			l.t.Errorf("%s: the run has not written to %s", ending, named[0])
		}
		for line, name := range there {
			found[line] = name
		}
	}
	for line, name := range want {
		if found[line] != name {
			l.t.Errorf("%s: %q is in the file %q, want %q", ending, line, found[line], name)
		}
	}
	for _, command := range []string{"storage", "machine remove --dry-run"} {
		l.sh("cvlab "+command+" "+m.Name, "Only on "+m.Name, m.args[1], " "+word(id)+";")
	}
	_, notes, _ := strings.Cut(files, "note:")
	l.t.Log(notes)
}

// endWriter ends the first attempt on m, and reports whether a second one has followed.
func (l viewLab) endWriter(id uint64, m *machine, ending string) bool {
	status := fsm.Completed
	switch ending {
	case "failure":
		l.waitStatus(l.machines[0], id, fsm.Failed)
		l.sh("cvlab retry " + word(id))
	case "signal":
		status = fsm.Failed
	case "cancel":
		l.sh("cvlab cancel " + word(id))
		status = fsm.Cancelled
	case "drain":
		l.sh("cvlab machine drain --now --yes " + m.Name)
		defer l.sh("cvlab machine resume " + m.Name)
	case "crash":
		m.kill() // its PID namespace ends a moment later
		l.eventually(time.Minute, "the end of "+m.Name, func() bool { return !datadir.Locked(m.Dir) })
		m.restart()
	}
	l.waitStatus(l.machines[0], id, status)
	return status == fsm.Completed && ending != "success"
}

// writeInTerminal runs a writer without cvlab. It returns its files, and the output of
// listDatasets.
func (l viewLab) writeInTerminal(script, mark string) (map[string]string, string) {
	base := l.t.TempDir()
	c := exec.Command("sh", "-ec", strings.ReplaceAll(writersWorld+"\n"+script+listDatasets, "BASE", base))
	c.Dir = base
	c.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + base, "HF_HUB_CACHE=" + base + "/hf/hub"}
	out, err := c.CombinedOutput()
	files := markedFiles(l.t, base, mark)
	if err != nil || len(files) < len(writablePlaces) {
		l.t.Fatalf("the terminal has %d files: %v\n%s", len(files), err, out)
	}
	return files, string(out)
}

// markedFiles maps the content of each writer's file at or below top to its base name.
func markedFiles(t testing.TB, top, mark string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(top, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		text, err := os.ReadFile(path)
		if strings.Contains("\n"+string(text), "\n"+mark) {
			files[string(text)] = d.Name()
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
	return files
}
