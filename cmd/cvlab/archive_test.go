//go:build full

package main

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// copied waits until another machine has all files of an ended run.
func (l *lab) copied(host *machine, id uint64) {
	l.t.Helper()
	l.eventually(60*time.Second, fmt.Sprintf("a copy of run %d", id), func() bool {
		files, err := host.client().Files(l.t.Context(), client.FilesQuery{ID: id})
		return err == nil && files.Copies > 0
	})
}

// checkpointCopied waits until another machine has a published checkpoint of a running attempt.
func (l *lab) checkpointCopied(host *machine, a api.Attempt) {
	l.t.Helper()
	l.eventually(60*time.Second, "a copy of a checkpoint", func() bool {
		return slices.ContainsFunc(l.machines, func(m *machine) bool {
			_, err := os.Stat(filepath.Join(m.Dir, "archive", "runs", a.Token.String()+"_"+a.NodeID, "published"))
			return m != host && err == nil
		})
	})
}

// originals are a run's files as its own machine has them, by the paths under which "cvlab get" writes them.
func originals(l *lab, host *machine, id uint64) map[string]string {
	l.t.Helper()
	dir := filepath.Join(host.Dir, "runs", word(id), "1")
	found := contents(l, dir)
	output, err := os.ReadFile(filepath.Join(host.Dir, "attempts", l.get(host, id).Attempts[0].Token.String(), "out.log"))
	l.must(err)
	found[".cvlab/out.log"] = string(output)
	// Listings omit the input manifest and the records beside it.
	maps.DeleteFunc(found, func(name, _ string) bool { return strings.HasPrefix(name, ".cvlab-inputs") })
	return found
}

func contents(l *lab, dir string) map[string]string {
	l.t.Helper()
	found := map[string]string{}
	l.must(filepath.WalkDir(dir, func(path string, d os.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		text, err := os.ReadFile(path)
		found[strings.TrimPrefix(path, dir+"/")] = string(text)
		return err
	}))
	return found
}

// sweepOfThree is a config of which each run writes what runs write: bars, curves, checkpoints of which it removes the older, and names that
// no shell likes. None of the three can end before all have begun.
func (l *lab) sweepOfThree() string {
	script := filepath.Join(l.dir, "train.sh")
	l.must(os.WriteFile(script, fmt.Appendf(nil, `
		echo begun >> %[1]s/begun; until [ $(wc -l < %[1]s/begun) = 3 ]; do sleep 0.05; done
		mkdir -p logs 'od d;$(x)'; echo step,loss > logs/r.csv; i=0
		while [ $i -lt 200 ]; do
			i=$((i+1)); printf '\r\033[32m%%s\033[0m' "bar $i"; echo " line $i"; echo $i,$1.$i >> logs/r.csv; echo "{\"step\": $i, \"acc\": $i}" >> metrics.jsonl
		done
		for e in 1 2 3; do
			head -c 300000 /dev/urandom > $CVLAB_CKPT_DIR/.tmp; mv $CVLAB_CKPT_DIR/.tmp $CVLAB_CKPT_DIR/epoch_$e.pt; rm -f $CVLAB_CKPT_DIR/epoch_$((e-2)).pt
		done
		echo odd > 'od d;$(x)/back\slash'; : > -rf; mkfifo pipe; ln -s /etc/passwd link`, l.witness), 0o644))
	return fmt.Sprintf("project: sweep\nlr: [1, 2, 3]\ncvlab:\n  command: sh %s {lr}\n", script)
}

// Three machines run a sweep with checkpoints. One of them is destroyed, with all that was on its disk. Every byte of what it had run can be
// read on the others, and what it was running goes on there from its last checkpoint.
func TestNothingDiesWithAMachine(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 3, "--cpu-slots", "1")
	any := l.machines[0]
	added, err := any.client().Add(t.Context(), api.AddRequest{Config: l.sweepOfThree(), Device: "cpu"})
	l.must(err)
	var done, training []uint64
	for _, e := range added.Experiments {
		l.waitStatus(any, e.ID, fsm.Completed)
		done = append(done, e.ID)
	}
	retries := 1
	for range 3 {
		training = append(training, l.submit(any, api.AddRequest{Command: l.trainingJob(), Device: "cpu", Retries: &retries}))
	}
	for _, id := range training {
		l.trained(id, 1)
		l.published(any, id, 1)
	}
	victim := l.machines[2]
	on := func(ids []uint64) uint64 {
		for _, id := range ids {
			if l.get(any, id).Node == victim.Name {
				return id
			}
		}
		t.Fatalf("nothing of %v ran on %s", ids, victim.Name)
		return 0
	}
	old, interrupted := on(done), on(training)
	oldAttempt := l.get(any, old).Attempts[0]
	want, curves, config := originals(l, victim, old), victim.must("metrics", "--csv", word(old)), l.get(victim, old).Config
	if len(want) < 8 || strings.Count(curves, "\n") < 200 || config == "" {
		t.Fatalf("the run has left only the files %q, the curves %q and the config %q", slices.Sorted(maps.Keys(want)), curves, config)
	}
	stamped := victim.must("logs", "--timestamps", word(old))
	first, _, _ := strings.Cut(strings.TrimLeft(stamped, "\r\n"), " ")
	// The kernel's file times lag its clock by a tick, and the output has whole seconds.
	if at, err := time.Parse(time.RFC3339, first); err != nil || at.Before(oldAttempt.AssignedAt.Add(-2*time.Second)) || at.After(time.Now()) {
		t.Errorf("the output starts with %q, and its attempt was assigned at %v", first, oldAttempt.AssignedAt)
	}
	l.copied(victim, old)
	l.checkpointCopied(victim, l.get(any, interrupted).Attempts[0])

	victim.kill()
	killSupervisorsAtOnce(victim.Dir)
	l.must(os.RemoveAll(victim.Dir))
	any.must("machine", "remove", victim.Name, "--it-is-off")

	for _, m := range l.machines[:2] {
		if got := m.must("logs", "--raw", word(old)); got != want[".cvlab/out.log"] {
			t.Errorf("%s has %d bytes of output, the machine itself had %d", m.Name, len(got), len(want[".cvlab/out.log"]))
		}
		if got := m.must("logs", "--timestamps", word(old)); got != stamped {
			t.Errorf("%s has other timestamps than the machine itself had:\n%.500s\nwant\n%.500s", m.Name, got, stamped)
		}
		if got := m.must("metrics", "--csv", word(old)); got != curves {
			t.Errorf("%s has the curves\n%s\nwant\n%s", m.Name, got, curves)
		}
		if got := l.get(m, old).Config; got != config {
			t.Errorf("%s has the config %q, want %q", m.Name, got, config)
		}
		into := filepath.Join(l.dir, "got-by-"+m.Name)
		m.must("get", word(old), "-o", into)
		got := contents(l, into)
		for name, text := range want {
			if got[name] != text {
				t.Errorf("%s gives %d bytes for %q, the machine itself had %d", m.Name, len(got[name]), name, len(text))
			}
		}
		if len(got) != len(want) {
			t.Errorf("%s gives %d files, want %d", m.Name, len(got), len(want))
		}
	}
	for _, id := range training {
		if id != interrupted {
			any.must("cancel", word(id)) // makes room
		}
	}
	_, from := l.trained(interrupted, 2)
	a := l.get(any, interrupted).Attempts[1]
	if from == "" || a.Resumed == nil || a.Resumed.Attempt != 1 || a.Node == victim.Name {
		t.Errorf("attempt 2 on %s goes on from %q, %+v; want a checkpoint of attempt 1", a.Node, from, a.Resumed)
	}
	any.must("cancel", word(interrupted))
}

// The job waits for a quiet snapshot, and is killed while it overwrites its checkpoint.
func TestAKilledSaveHasAPreviousVersion(t *testing.T) {
	t.Parallel()
	l := newLab(t, 1, "--cpu-slots", "1")
	m := l.machines[0]
	points := filepath.Join(m.Dir, "archive", "runs", "*", "point")
	script := `[ -e last.bin ] && exec wc -c last.bin
		head -c 200000 /dev/urandom > last.bin
		until grep -qs last.bin ` + points + `; do sleep 0.05; done
		head -c 1000 /dev/urandom > last.bin; kill -9 $$`
	id := l.submit(m, api.AddRequest{Device: "cpu", Retries: new(1), Command: []string{"sh", "-c", script}})
	l.waitStatus(m, id, fsm.Completed)
	if got := m.must("logs", word(id)); !strings.Contains(got, "200000 last.bin") {
		t.Errorf("the retry printed %q, want the size of the complete save", got)
	}
}
