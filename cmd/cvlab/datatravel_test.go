//go:build full

package main

import (
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// dataScale is the size of the dataset in a dataLab.
type dataScale struct {
	small int   // the number of files of 1 KiB
	large int64 // the size of one more file
	// rate limits each machine's upload, so that a transfer can be observed and interrupted.
	rate     string
	patience time.Duration
}

// dataLab is a lab in which only the first machine has the dataset pets.
type dataLab struct {
	privateDisks
	dataScale
	dir string // the original, as the test sees it
}

func TestADatasetFollowsItsRuns(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	datasetTravels(t, dataScale{small: 1000, large: 32 << 20, rate: "8MiB", patience: 2 * time.Minute})
}

func datasetTravels(t *testing.T, scale dataScale) {
	for name, ordinary := range map[string]bool{"root": false, "ordinary": true} {
		t.Run(name, func(t *testing.T) {
			args := []string{"--sim-gpus", "1", "--transfer-rate", scale.rate}
			o := diskOptions{ordinary: ordinary, args: args, argsOf: map[string][]string{"m1": {"--accounts", "person"}}}
			l := dataLab{privateDisks: newPrivateDisksWith(t, o), dataScale: scale}
			l.dir = filepath.Join(l.localOf(l.machines[0]), "pets")
			l.create()
			first := l.register()
			l.sweep(first)
			l.killSource(first)
			l.update(first)
			l.remove()
		})
	}
}

// write fills a file of the original with bytes that do not compress.
func (l dataLab) write(name string, size int64, seed string) {
	l.t.Helper()
	var key [32]byte
	copy(key[:], seed)
	path := filepath.Join(l.dir, name)
	l.must(os.MkdirAll(filepath.Dir(path), 0o755))
	f, err := os.Create(path)
	l.must(err)
	_, err = io.CopyN(f, rand.NewChaCha8(key), size)
	l.must(err)
	l.must(f.Close())
}

func smallFile(i int) string { return fmt.Sprintf("train/class %d/%d.jpg", i/200, i) }

func (l dataLab) create() {
	for i := range l.small {
		l.write(smallFile(i), 1<<10, strconv.Itoa(i))
	}
	l.write("features.bin", l.large, "large")
	l.own(l.dir)
	l.must(os.WriteFile(filepath.Join(l.witness, "train.sh"), []byte(trainScript), 0o644))
}

// sumScript is a script that prints one word that depends on all files in the current directory.
const sumScript = `find . -type f -print0 | LC_ALL=C sort -z | xargs -0 cksum | cksum | tr ' ' -`

func (l dataLab) sumOfOriginal() string {
	return strings.TrimSpace(l.mustOn(l.machines[0], "cd pets; "+sumScript))
}

// petsVersion is a version of the dataset.
type petsVersion struct {
	api.DatasetVersion
	sum string
}

func (l dataLab) current(m *machine) api.DatasetVersion {
	l.t.Helper()
	d, err := m.client().Dataset(l.t.Context(), "pets")
	l.must(err)
	return d.Versions[0]
}

// holder returns what asked knows about m's copy of the current version.
func (l dataLab) holder(asked, m *machine) api.TreeHolder {
	l.t.Helper()
	for _, h := range l.current(asked).Holders {
		if h.Node == m.Name {
			return h
		}
	}
	return api.TreeHolder{}
}

// cachedBytes returns the total size of the files in a machine's cache, or -1 if they are changing.
func cachedBytes(m *machine) (sum int64) {
	err := filepath.WalkDir(filepath.Join(m.Dir, "trees"), func(_ string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		info, err := d.Info()
		if err == nil {
			sum += info.Size()
		}
		return err
	})
	if err != nil {
		return -1
	}
	return sum
}

// received returns the network bytes of each completed transfer of a tree to m.
func (l dataLab) received(m *machine, tree string) (sizes []int64) {
	l.t.Helper()
	log, err := os.ReadFile(m.Dir + ".log")
	l.must(err)
	for _, match := range regexp.MustCompile(`copied a tree.* tree=`+tree+` received=(\d+)`).FindAllSubmatch(log, -1) {
		n, err := strconv.ParseInt(string(match[1]), 10, 64)
		l.must(err)
		sizes = append(sizes, n)
	}
	return sizes
}

func (l dataLab) wantReceivedOnce(m *machine, tree string, most int64) {
	l.t.Helper()
	if got := l.received(m, tree); len(got) != 1 || got[0] <= 0 || got[0] > most {
		l.t.Errorf("%s received %v bytes, want one transfer of at most %d", m.Name, got, most)
	}
}

// register adds the dataset, which succeeds only once its owner can read all of it.
func (l dataLab) register() petsVersion {
	source := l.machines[0]
	secret := filepath.Join(l.dir, "secret")
	l.must(os.WriteFile(secret, []byte("only root reads this"), 0o600))
	if out, err := l.shellOn(source, "cvlab dataset add pets pets"); err == nil || !strings.Contains(out, "secret cannot be read") {
		l.t.Fatalf("adding an unreadable file: %v\n%s", err, out)
	}
	l.must(os.Remove(secret))
	l.mustOn(source, "cvlab dataset add pets pets")
	v := petsVersion{l.current(source), l.sumOfOriginal()}
	if v.Files != int64(l.small)+1 || !l.holder(source, source).Original || cachedBytes(source) > v.Bytes/10 {
		l.t.Fatalf("registered %+v, and the source caches %d bytes", v, cachedBytes(source))
	}
	return v
}

// trainScript notes its machine in the witness, waits for the file $1 there, and then notes the
// checksum of the dataset.
const trainScript = `witness=$(dirname "$0")
echo "$CVLAB_NODE" >>"$witness/$CVLAB_EXPERIMENT"
until [ -e "$witness/$1" ]; do sleep 0.1; done
cd data/pets && ` + sumScript + ` >>"$witness/$CVLAB_EXPERIMENT"
`

// training returns a run of trainScript.
func (l dataLab) training(gate string) api.AddRequest {
	return api.AddRequest{Datasets: []string{"pets"}, Config: "cvlab: {command: sh " + filepath.Join(l.witness, "train.sh") + " " + gate + "}\n"}
}

func (l dataLab) open(gate string) { l.must(os.WriteFile(filepath.Join(l.witness, gate), nil, 0o644)) }

// wantTrained waits for a run, checks that it ran once and saw a version, and returns its machine.
func (l dataLab) wantTrained(asked *machine, id uint64, v petsVersion) string {
	l.t.Helper()
	var d api.Detail
	l.eventually(l.patience, fmt.Sprintf("experiment %d to end", id), func() bool { d = l.get(asked, id); return d.Status.Ended() })
	seen := l.witnessed(id)
	if d.Status != fsm.Completed || len(seen) != 2 || seen[1] != v.sum {
		l.t.Fatalf("experiment %d is %s and noted %v, want the checksum %s\n%s", id, d.Status, seen, v.sum, asked.must("show", word(id))+asked.must("logs", word(id)))
	}
	return seen[0]
}

// awaitCopy waits until m has the current version, and checks that it holds no GPU before that.
// It calls during for each observation of the transfer.
func (l dataLab) awaitCopy(m *machine, during func(api.TreeHolder)) {
	l.t.Helper()
	l.eventually(l.patience, "the copy on "+m.Name, func() bool {
		// Read the queue first: an attempt in it was assigned before the holder is read.
		queue, err := m.client().Queue(l.t.Context(), api.QueueQuery{})
		l.must(err)
		h := l.holder(m, m)
		if h.State == api.HolderComplete {
			return true
		}
		if h.State == api.HolderFailed {
			l.t.Fatalf("the copy on %s failed: %s", m.Name, h.Reason)
		}
		for _, e := range queue.Experiments {
			if e.Status != fsm.Pending && e.Node == m.Name {
				l.t.Fatalf("experiment %d is %s on %s, whose copy is %+v", e.ID, e.Status, m.Name, h)
			}
		}
		if h.State == api.HolderCopying && h.Received > 0 {
			during(h)
		}
		return false
	})
}

// sweep runs a sweep that starts on the source at once, and on the second machine after its copy.
func (l dataLab) sweep(v petsVersion) {
	source := l.machines[0]
	second := l.machines[1]
	third := l.machines[2]
	source.must("machine", "drain", third.Name)
	r := l.training("sweep")
	r.Config += "seed: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]\n"
	added, err := source.client().Add(l.t.Context(), r)
	if l.must(err); len(added.Experiments) != 12 {
		l.t.Fatalf("submitted %d experiments", len(added.Experiments))
	}
	l.awaitCopy(second, func(api.TreeHolder) {})
	l.eventually(l.patience, "a run on each machine", func() bool {
		return len(l.witnessed(added.Experiments[0].ID)) > 0 && len(l.witnessed(added.Experiments[1].ID)) > 0
	})
	l.open("sweep")
	var nodes []string
	for _, e := range added.Experiments {
		nodes = append(nodes, l.wantTrained(source, e.ID, v))
	}
	if !slices.Equal(nodes[:2], []string{source.Name, second.Name}) {
		l.t.Errorf("the sweep ran on %v", nodes)
	}
	l.wantReceivedOnce(second, v.Tree, v.Bytes*11/10)
	if h := l.holder(source, third); h.State != "" {
		l.t.Errorf("the drained machine has %+v", h)
	}
}

// killSource kills the source during the third machine's copy, which the second one completes.
func (l dataLab) killSource(v petsVersion) {
	source := l.machines[0]
	second := l.machines[1]
	third := l.machines[2]
	source.must("machine", "resume", third.Name)
	r := l.training("sweep")
	r.Device = third.Name + ":0"
	id := l.submit(second, r)
	l.awaitCopy(third, func(api.TreeHolder) {
		if !source.Exited() {
			source.kill()
		}
	})
	if !source.Exited() {
		l.t.Fatal("the copy showed no progress")
	}
	if node := l.wantTrained(third, id, v); node != third.Name {
		l.t.Errorf("the run started on %s", node)
	}
	// Only the pieces that were in flight may be sent twice.
	l.wantReceivedOnce(third, v.Tree, v.Bytes*11/10+16<<20)
	source.restart()
	// After a long absence, raft's backoff delays the first entries by up to ten seconds.
	l.eventually(l.patience, source.Name+" to catch up", func() bool {
		_, err := source.client().Get(l.t.Context(), id)
		return err == nil
	})
}

// update changes 1 % of the files while a run uses the first version.
func (l dataLab) update(first petsVersion) {
	source, second := l.machines[0], l.machines[1]
	r := l.training("updated")
	r.Device = second.Name + ":0"
	running := l.submit(second, r)
	l.eventually(l.patience, "the run of the first version", func() bool { return len(l.witnessed(running)) > 0 })
	for i := 0; i < l.small; i += 100 {
		l.write(smallFile(i), 1<<10, "changed "+strconv.Itoa(i))
	}
	if out := l.mustOn(source, "cvlab dataset update pets; cvlab dataset sync pets "+second.Name); !strings.Contains(out, "version 2") {
		l.t.Errorf("update printed:\n%s", out)
	}
	next := petsVersion{l.current(second), l.sumOfOriginal()}
	if next.Version != 2 || next.sum == first.sum {
		l.t.Fatalf("the update made %+v", next)
	}
	l.wantReceivedOnce(second, next.Tree, next.Bytes*3/100)
	later := l.submit(second, r)
	l.open("updated")
	l.wantTrained(second, running, first)
	l.wantTrained(second, later, next)
}

// remove removes the dataset, which deletes the copies and leaves the original.
func (l dataLab) remove() {
	before := l.sumOfOriginal()
	l.machines[1].must("dataset", "rm", "pets", "--yes")
	for _, m := range l.machines[1:] {
		l.eventually(l.patience, "the copies on "+m.Name+" to be deleted", func() bool { n := cachedBytes(m); return n >= 0 && n < l.large/10 })
	}
	if after := l.sumOfOriginal(); after != before {
		l.t.Errorf("the original changed from %s to %s", before, after)
	}
}
