package fsm_test

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

var record = flag.Bool("record", false, "record logs of the newest state version; those of released versions are never written anew")

var releasedVersions = []int{fsm.Oldest, fsm.Version11, fsm.Version17, fsm.Version18, fsm.Version19}

// digestEvery is the number of entries between state digests in a recorded log. Long logs use a
// larger interval.
const digestEvery = 25

func digestAfter(entries int) int { return max(digestEvery, entries/20) }

// TestRecordedLogs applies logs that were recorded with the binary that released each state
// version. During an upgrade, machines replay the same log with different binaries, so the result
// of apply must never change within a version. Put new behavior behind the next version, as
// DESIGN.md explains.
func TestRecordedLogs(t *testing.T) {
	needs.Slow(t)
	if *record {
		recordLogs(t, fsm.Newest)
	}
	for version := 1; version <= fsm.Newest; version++ {
		if version > fsm.Version11 && version < fsm.Version17 {
			continue
		}
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) {
			if !slices.Contains(releasedVersions, version) && version != fsm.Newest {
				needs.Slow(t)
			}
			t.Parallel()
			replay(t, recordedIn(version))
		})
	}
}

// TestRecordedLogsOfRules applies the logs of a release's unit tests, with that release's digests.
// They have commands that recordLogs lacks, such as Transfer. The file of version 19 also has the
// log of that release's data directory in cmd/cvlab/testdata, with ChooseFiles among its commands.
func TestRecordedLogsOfRules(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"18-rules.log.gz", "19-rules.log.gz"} {
		t.Run(name, func(t *testing.T) { replay(t, filepath.Join("testdata", "recorded", name)) })
	}
}

func recordedIn(version int) string {
	return filepath.Join("testdata", "recorded", fmt.Sprintf("%d.log.gz", version))
}

// replay reads a file whose lines are "log NAME", an entry, or "digest HEX" with the expected state
// at that point. An empty line is an index that raft used for itself.
func replay(t *testing.T, path string) {
	file, err := os.Open(path)
	if err != nil {
		t.Fatalf("%v: record it with: go test ./fsm -run RecordedLogs -record", err)
	}
	defer file.Close()
	unpacked, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(unpacked)
	lines.Buffer(nil, fsm.MaxEntry+1)
	var name string
	var state *fsm.State
	compared := 0
	index := uint64(0)
	differs := false
	for lines.Scan() {
		line := lines.Text()
		if next, is := strings.CutPrefix(line, "log "); is {
			name = next
			state = fsm.New()
			index = 0
			differs = false
			continue
		}
		if want, is := strings.CutPrefix(line, "digest "); is {
			compared++
			if got := fmt.Sprintf("%x", state.View().Digest()); got != want && !differs {
				differs = true // later differences follow from this one
				t.Errorf("log %q: after entry %d the state differs from what this version's machines have. Put the change behind the next state version: see fsm/DESIGN.md", name, index)
			}
			continue
		}
		index++
		if line == "" {
			continue
		}
		if _, err := state.Apply(index, []byte(line)); err != nil {
			t.Fatalf("log %q: %v", name, err)
		}
	}
	if err := lines.Err(); err != nil || compared < 100 {
		t.Fatalf("%d digests compared: %v", compared, err)
	}
}

func recordLogs(t *testing.T, version int) {
	path := recordedIn(version)
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("%s is there already (%v): what a version does never changes once it was released", path, err)
	}
	var b bytes.Buffer
	pack := gzip.NewWriter(&b)
	keep := func(name string, log [][]byte) {
		fmt.Fprintln(pack, "log", name)
		state := fsm.New()
		for i, entry := range log {
			if _, err := state.Apply(uint64(i+1), entry); err != nil {
				t.Fatal(err)
			}
			fmt.Fprintf(pack, "%s\n", entry)
			if (i+1)%digestAfter(len(log)) == 0 || i+1 == len(log) {
				fmt.Fprintf(pack, "digest %x\n", state.View().Digest())
			}
		}
	}
	scripts, err := filepath.Glob("testdata/scripts/*.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, script := range scripts {
		text, err := os.ReadFile(script)
		if err != nil {
			t.Fatal(err)
		}
		l := newLab(t)
		l.version = founded(version)
		l.play(t, string(text))
		keep(filepath.Base(script), l.log)
	}
	keep("limits", limitsLog(t, founded(version)))
	keep("notifications", notificationsLog(t, founded(version)))
	keep("readers", readersLog(t, founded(version)))
	keep("mail password", mailPasswordLog(t))
	keep("packing", packingLog(t))
	keep("raise to scheduling", raisedLog(t))
	keep("group", groupLog(t))
	keep("compressed", compressedLog(t))
	keep("hardware", hardwareLog(t))
	keep("former goals", formerGoalsLog(t))
	keep("former names in texts", formerTextsLog(t))
	for i, scenario := range resourceLogs() {
		keep(fmt.Sprint("resources ", i), scenario(t).log)
	}
	for _, s := range slicingScenarios() {
		keep("slicing: "+s.name, s.play(t).log)
	}
	for seed := range 10 {
		keep(fmt.Sprint("trees ", seed), randomTreeLog(seed))
	}
	for seed := range 40 {
		keep(fmt.Sprint("random ", seed), randomLog(seed, founded(version)))
	}
	if err := errors.Join(pack.Close(), os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, b.Bytes(), 0o644)); err != nil {
		t.Fatal(err)
	}
}

// hardwareLog has work outside the queue, a mismatch, and a sweep that is held.
func hardwareLog(t *testing.T) [][]byte {
	l := foundedAs(t, fsm.Version18)
	l.ok(&fsm.Admit{Node: machine("b", 1), Access: "j"})
	l.ok(&fsm.ReportOutside{Node: "a", Used: []fsm.OutsideTime{{Account: "bob", GPUTime: 60_000}, {GPUTime: 5}}})
	l.ok(&fsm.SetScheduling{AvoidOutside: new(false)})
	ids := l.submit(4)
	fail := func(id uint64, node string, kind fsm.Mismatch) fsm.Token {
		token := l.run(id, node, node+"-0")
		l.ok(&fsm.Finish{Token: token, Node: node, Class: fsm.ClassUserError, Mismatch: kind, Message: message.Plain("error " + string(kind))})
		return token
	}
	l.ok(&fsm.GiveUp{Token: fail(ids[0], "a", fsm.MismatchKernels), Reason: message.Plain("nothing suits")})
	fail(ids[1], "a", "")
	fail(ids[2], "b", "")
	if !l.experiment(ids[3]).Halted {
		t.Error("the sweep is not held")
	}
	return l.log
}

// limitsLog reaches the limits that random logs do not, because the constants in apply are rules
// too.
func limitsLog(t *testing.T, version int) [][]byte {
	l := foundedAs(t, version)
	l.submit(1)
	for i := range 12 { // lose the machine repeatedly until the budget is spent
		if l.experiment(1).Status != fsm.Pending {
			break
		}
		token := l.run(1, "a", "a-0")
		for seq := range uint64(12) {
			l.ok(&fsm.Publish{Token: token, Node: "a", Seq: seq + 1, Path: "last.pt", Files: 1, Size: 1, Digest: digestOf(fmt.Sprint(i, seq))})
		}
		l.ok(&fsm.Finish{Token: token, Node: "a", Class: fsm.ClassNodeLost})
		l.now = l.now.Add(time.Hour)
	}
	id := l.submit(1)
	for i := range 2600 { // more than the audit log retains
		l.apply(fsm.Entry{By: "ana", Key: fmt.Sprint("hold ", i), Command: &fsm.Hold{Experiments: id}})
		l.ok(&fsm.Release{Experiments: id})
	}
	for i := range 150 { // more than one entry cleans up
		l.ok(&fsm.Grant{Access: fsm.Access{ID: fmt.Sprint("s", i), Kind: fsm.AccessSession, User: "ana", Role: fsm.Member, Secret: secretOf(fmt.Sprint("s", i)), ExpiresAt: l.now.Add(time.Hour)}})
	}
	l.now = l.now.Add(8 * 24 * time.Hour) // keys and sessions have expired
	for i := range 3 {
		l.apply(fsm.Entry{By: "ana", Key: fmt.Sprint("late ", i), Command: &fsm.Hold{Experiments: id}})
		l.ok(&fsm.Release{Experiments: id})
	}
	l.ok(&fsm.Grant{Access: fsm.Access{ID: "new", Kind: fsm.AccessSession, User: "ana", Role: fsm.Member, Secret: secretOf("new"), ExpiresAt: l.now.Add(time.Hour)}, Tidy: true})
	return l.log
}

// founded returns Found's encoding of a state version. The first version predates the field.
func founded(version int) int {
	if version == fsm.Oldest {
		return 0
	}
	return version
}

// randomLog returns the log of a random history, which is deterministic for a seed.
func randomLog(seed, version int) [][]byte {
	return rapid.Custom(func(t *rapid.T) [][]byte {
		l := foundedAs(t, version)
		l.ok(&fsm.Admit{Node: machine("b", 3), Access: "j"})
		l.ok(&fsm.Admit{Node: machine("c", 3), Access: "j"})
		for range 300 {
			l.now = l.now.Add(time.Duration(rapid.IntRange(-5, 60).Draw(t, "seconds")) * time.Second)
			l.apply(fsm.Entry{
				By:      rapid.SampledFrom([]string{"ana", "bob"}).Draw(t, "by"),
				Key:     rapid.SampledFrom([]string{"", "", "", "k1", "k2", "k3"}).Draw(t, "key"),
				Command: draws{t, l.state.View()}.command(),
			})
		}
		return l.log
	}).Example(seed)
}
