//go:build full

package nodetest_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// newSmallDiskLab starts a machine with two GPUs and a disk of 128 MiB, whose floor is 16 MiB and
// an eighth of its inodes. It also returns a directory on that disk outside the data directory.
func newSmallDiskLab(t *testing.T, inodes int) (l *sharedLab, outside string) {
	t.Helper()
	needs.Root(t)
	disk := t.TempDir()
	needs.Disk(t, disk, fmt.Sprintf("size=128m,nr_inodes=%d,mode=755", inodes))
	lab := nodetest.Start(t, 1, func(_ int, o *node.Options) {
		o.DataDir = filepath.Join(disk, "data")
		o.SimulatedGPUs = 2
	})
	return &sharedLab{Node: lab.Nodes[0], t: t, gates: t.TempDir()}, filepath.Join(disk, "outside")
}

// diskTools defines shell functions for careless jobs. They wait just before the disk is full, so
// that the tests do not depend on how soon a busy machine lets the guard react.
const diskTools = `cd "$CVLAB_RUN_DIR"
pause() { [ -d "$GATES" ] || exit 1; sleep 0.05; }
kib() { echo $(( $(stat -f -c '%a * %S' "$CVLAB_RUN_DIR") / 1024 )); }
need_kib() { while [ $(kib) -lt $1 ]; do pause; done; }
need_inodes() { while [ $(stat -f -c %d "$CVLAB_RUN_DIR") -lt $1 ]; do pause; done; }
`

// saver is the innocent job. It saves a checkpoint again and again, and once more when it is told
// to finish.
const saver = diskTools + `set -e
save() { head -c 131072 /dev/zero > model.tmp; mv model.tmp model.pt; echo saved; }
save; await start
until [ -e "$GATES/$CVLAB_EXPERIMENT-end" ]; do save; pause; done
save`

func (l *sharedLab) startSaver() uint64 {
	l.t.Helper()
	id := l.start("ana", saver, api.AddRequest{})
	l.open(id, "start")
	return id
}

func wantEnd(t *testing.T, a *fsm.Attempt, class fsm.Class, words string) {
	t.Helper()
	if a.Class != class || !strings.Contains(a.Message.String(), words) {
		t.Fatalf("experiment %d ended as %q: %s; want %q: %s", a.Experiment, a.Class, a.Message, class, words)
	}
}

func TestRunThatFillsTheDiskIsStopped(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct{ script, kept, unit string }{
		"with large files": {
			`i=0; while need_kib 3072; do head -c 1048576 /dev/zero > part$i; i=$((i+1)); done`, "part0", "MiB",
		},
		"outside its directory": {
			`mkdir "$OUT"; ln -s "$OUT" out; exec 3> out/cache; while need_kib 3072; do head -c 1048576 /dev/zero >&3; done`, "out/cache", "MiB",
		},
		"with empty files": {
			`i=0; while need_inodes 150; do touch $(seq -f part$i-%g 50); i=$((i+1)); done`, "part0-1", "files",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l, outside := newSmallDiskLab(t, 4000)
			innocent := l.startSaver()
			careless := l.submit("bob", diskTools+"OUT='"+outside+"'\n"+c.script, api.AddRequest{})
			wantEnd(t, l.firstEnded(careless), fsm.ClassDiskFull, c.unit+". Its files are kept")
			l.complete(innocent)
			if _, err := os.Stat(filepath.Join(l.DataDir(), "runs", fmt.Sprint(careless), "1", c.kept)); err != nil {
				t.Errorf("its files were not kept: %v", err)
			}
		})
	}
}

func TestScratchCountsForTheDiskGuard(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l, _ := newSmallDiskLab(t, 4000)
	needs.Program(t, "fallocate", "util-linux")
	innocent := l.startSaver()
	// Files that are allocated without writes count only in directories that the guard walks.
	careless := l.submit("bob", diskTools+`i=0; while need_kib 3072; do fallocate -l 1M "$CVLAB_SCRATCH/part$i"; i=$((i+1)); done`, api.AddRequest{})
	wantEnd(t, l.firstEnded(careless), fsm.ClassDiskFull, "this run wrote")
	l.complete(innocent)
	awaitNoScratch(t, l.Node)
}

// A neighbor takes the disk faster than any guard can react.
func TestVictimOfAFullDiskIsRequeued(t *testing.T) {
	t.Parallel()
	l, _ := newSmallDiskLab(t, 4000)
	needs.Program(t, "fallocate", "util-linux")

	// With enough space, the error is the run's own problem. This case comes first, because a node
	// rejects submissions until it has measured its disk again after a shortage.
	own := l.submit("ana", `LC_ALL=C head -c 1 /dev/zero > /dev/full`, api.AddRequest{})
	wantEnd(t, l.firstEnded(own), fsm.ClassUserError, "No space left on device")

	victim := l.start("ana", diskTools+`await save$CVLAB_ATTEMPT; LC_ALL=C fallocate -l 24M model.pt && await end`, api.AddRequest{})
	// The kernel undoes an fallocate that is killed, so the first one stops short of the guard.
	careless := l.submit("bob", diskTools+`fallocate -l $(( $(kib) - 12288 ))K cache; fallocate -l 6M more; await end`, api.AddRequest{})
	wantEnd(t, l.firstEnded(careless), fsm.ClassDiskFull, "this run wrote")

	l.open(victim, "save1")
	wantEnd(t, l.firstEnded(victim), fsm.ClassNeighbor, fmt.Sprintf("disk was full: run %d of bob", careless))
	// A removal would free nothing while the archive is hashing the file.
	if err := os.Truncate(filepath.Join(l.DataDir(), "runs", fmt.Sprint(careless), "1", "cache"), 0); err != nil {
		t.Fatal(err)
	}
	l.open(victim, "save2") // the second attempt may have started before the space was free
	l.complete(victim, fsm.ClassNeighbor)
	if e := l.View().Experiment(victim); e.Failures != 0 {
		t.Errorf("the victim has spent %d retries", e.Failures)
	}
}

func TestEndlessOutputIsTruncated(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l, _ := newSmallDiskLab(t, 4000)
	innocent := l.startSaver()
	printer := l.start("bob", diskTools+`echo the start; await start
for i in $(seq 40); do need_kib 49152; yes $(printf %01023d 0) | head -n 4096; done # 160 MiB
echo the end`, api.AddRequest{})

	var first, last string
	_, err := l.Client().FollowLogs(t.Context(), printer, client.LogOptions{}, func(p client.LogPiece) error {
		if first == "" && len(p.Data) > 0 {
			first = string(p.Data)
			l.open(printer, "start")
		}
		if strings.Contains(string(p.Data), "\x00") {
			return fmt.Errorf("zeros at offset %d", p.From)
		}
		last += string(p.Data[max(0, len(p.Data)-100):])
		last = last[max(0, len(last)-100):]
		return nil
	})
	if err != nil || first != "the start\n" || !strings.HasSuffix(last, "0\nthe end\n") {
		t.Errorf("the follower got %.40q to %q: %v", first, last, err)
	}
	l.complete(printer)
	l.complete(innocent)
	text := l.Output(printer)
	if !strings.HasPrefix(text, "the start\n") || !strings.HasSuffix(text, "0\nthe end\n") || len(text) > 80<<20 ||
		strings.Count(text, "bytes of output were dropped here") != 1 || strings.Contains(text, "\x00") {
		t.Errorf("the output has %d bytes, from %.20q to %q", len(text), text, text[max(0, len(text)-20):])
	}
}

// Both runs complete. "bench neighbors" measures the innocent one's speed.
func TestNeighborWithManyProcessesOrFiles(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	for name, script := range map[string]string{
		"32 busy processes": `for i in $(seq 32); do while kill -0 $TEST; do :; done & all="$all $!"; done`,
		"1,000 processes":   `for i in $(seq 1000); do sleep 300 & all="$all $!"; done`,
		"20,000 files":      `seq 20000 | xargs touch`,
	} {
		t.Run(name, func(t *testing.T) {
			l, _ := newSmallDiskLab(t, 100_000)
			innocent := l.startSaver()
			// The busy processes must not outlive a test binary that crashes. The job ends its
			// children, because a run lasts as long as they do.
			const end = `await end; [ -z "$all" ] || kill -KILL $all; wait`
			neighbor := l.start("bob", fmt.Sprintf("%sall= TEST=%d\n%s\n%s", diskTools, os.Getpid(), script, end), api.AddRequest{})
			saves := strings.Count(l.Output(innocent), "saved")
			until(t, "three more saves", func(context.Context) bool { return strings.Count(l.Output(innocent), "saved") >= saves+3 })
			l.complete(innocent)
			l.complete(neighbor)
		})
	}
}
