//go:build full

package main

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/node/datadir"
)

// releasedFixtures has one directory per release, written by testdata/genreleased.py:
//
//	data.tar.*     the data directory of a stopped node
//	killed.tar.*   optional: the same after kill -9, with work that the next start must recover
//	state.backup   its backup
//	holds.json     the API's responses before the node was stopped
//
// From state version 18 on, export.tar.* is an export of its projects. Only the latest release has
// the files of releasedinterface_test.go.
//
// From state version 19 on, aged.tar.* has data.tar.*, state.backup and holds.json of the same node
// at a later time, when it had a Raft snapshot and log entries after that.
const releasedFixtures = "testdata/released"

var releasedDir = flag.String("released", releasedFixtures,
	"`directory` with one subdirectory of stored data per release")

// release is the absolute path of one release's directory.
type release string

// forEachRelease runs test as a parallel subtest for each release.
func forEachRelease(t *testing.T, test func(*testing.T, release)) {
	forEachReleaseWith(t, "holds.json", test)
}

// forEachReleaseWith is forEachRelease for the releases that have a file which matches pattern.
func forEachReleaseWith(t *testing.T, pattern string, test func(*testing.T, release)) {
	t.Parallel()
	root, err := filepath.Abs(*releasedDir)
	if err != nil {
		t.Fatal(err)
	}
	found, err := fs.Glob(os.DirFS(root), "*/"+pattern)
	if len(found) == 0 {
		optional := pattern != "holds.json" && *releasedDir != releasedFixtures
		if optional {
			t.Skipf("no release in %s has %s", root, pattern)
		}
		t.Fatalf("no release in %s has %s: %v", root, pattern, err)
	}
	for _, file := range found {
		name := filepath.Dir(file)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, release(filepath.Join(root, name)))
		})
	}
}

// releaseOf returns the fixture of a state version.
func releaseOf(t *testing.T, version string) release {
	t.Helper()
	dir, err := filepath.Abs(filepath.Join(releasedFixtures, version))
	if err != nil {
		t.Fatal(err)
	}
	return release(dir)
}

// isLatest reports whether programs may still rely on the release's interface.
func (r release) isLatest() bool {
	_, err := os.Stat(r.path("openapi.json"))
	return err == nil
}

func (r release) path(name string) string { return filepath.Join(string(r), name) }

func (r release) read(t testing.TB, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(r.path(name))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func decodeJSON[T any](t testing.TB, data []byte) (v T) {
	t.Helper()
	if err := json.Unmarshal(data, &v); err != nil {
		t.Fatal(err)
	}
	return v
}

// extract unpacks the release's NAME.tar.* into dir.
func (r release) extract(t *testing.T, name, dir string) {
	t.Helper()
	archives, err := filepath.Glob(r.path(name + ".tar.*"))
	if len(archives) != 1 {
		t.Fatalf("want one %s, found %v (%v)", r.path(name+".tar.*"), archives, err)
	}
	execute(t, dir, "tar", "-xf", archives[0])
}

// unpack returns a stopped machine whose data directory is the release's NAME.tar.*.
func (r release) unpack(t *testing.T, name string) *machine {
	t.Helper()
	l := &lab{t: t, dir: t.TempDir()}
	t.Cleanup(l.end)
	m := l.machine("lab-0", "--sim-gpus", "2")
	r.extract(t, name, l.dir)
	l.must(os.Rename(filepath.Join(l.dir, "data"), m.Dir))
	return m
}

func TestReleasedDataDirectoriesOpen(t *testing.T) {
	forEachRelease(t, func(t *testing.T, r release) { r.open(r.unpack(t, "data")) })
}

// open starts m on the release's data, and checks it at the release's state version, at the newest
// one, and after a restart.
func (r release) open(m *machine) {
	m.must("machine", "reset-identity", "--keep")
	m.restart()
	r.compare(m, true)
	m.raiseVersion()
	r.compare(m, true)
	m.terminate()
	m.restart()
	r.compare(m, true)
}

// A lab of some age starts from a snapshot of its state, and replays only the log after that.
func TestReleasedSnapshotAndLogTailOpen(t *testing.T) {
	needs.Slow(t)
	forEachReleaseWith(t, "aged.tar.*", func(t *testing.T, r release) {
		dir := t.TempDir()
		r.extract(t, "aged", dir)
		aged := release(filepath.Join(dir, "aged"))
		m := aged.unpack(t, "data")
		snapshot, tail := m.compactLog()
		const early, late = "논문", "only-in-the-log-tail" // names of experiments
		for _, place := range []struct {
			name        string
			content     []byte
			early, late bool
		}{
			{"the snapshot", snapshot, true, false},
			{"the log tail", tail, false, true},
			{"holds.json", aged.read(t, "holds.json"), true, true},
		} {
			for name, want := range map[string]bool{early: place.early, late: place.late} {
				if got := bytes.Contains(place.content, []byte(name)); got != want {
					t.Fatalf("%s contains %s: %t, want %t", place.name, name, got, want)
				}
			}
		}
		aged.open(m)
	})
}

// compactLog returns a stopped machine's only snapshot and the log entries after it. It deletes the
// earlier entries, which raft would do only in a log that is too large for a fixture. The machine
// then cannot make up for an unreadable snapshot by replaying them.
func (m *machine) compactLog() (snapshot, tail []byte) {
	l := m.lab
	l.t.Helper()
	log, err := raftlog.Open(raftlog.Options{
		Dir: filepath.Join(m.Dir, "raft"), Member: true, Logger: slog.New(slog.DiscardHandler),
	})
	l.must(err)
	defer func() { l.must(log.Close()) }()
	snapshots, err := log.Snapshots.List()
	if len(snapshots) != 1 {
		l.t.Fatalf("found %d snapshots, want one (%v)", len(snapshots), err)
	}
	meta, content, err := log.Snapshots.Open(snapshots[0].ID)
	l.must(err)
	defer content.Close()
	snapshot, err = io.ReadAll(content)
	l.must(err)

	last, err := log.Entries.LastIndex()
	l.must(err)
	for index := meta.Index + 1; index <= last; index++ {
		var entry raft.Log
		l.must(log.Entries.GetLog(index, &entry))
		tail = append(tail, entry.Data...)
	}
	l.must(log.Entries.DeleteRange(1, meta.Index))
	return snapshot, tail
}

// State version 11 acknowledged entries that were in raft/journal and not yet in raft.db.
func TestReleasedJournalIsRecovered(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	r := releaseOf(t, "11")
	m := r.unpack(t, "killed")
	const name = "only-in-the-journal-2"
	for path, want := range map[string]bool{
		filepath.Join(m.Dir, "raft", "journal"): true,
		filepath.Join(m.Dir, "raft", "raft.db"): false,
		r.path("holds.json"):                    true,
	} {
		data, err := os.ReadFile(path)
		if got := bytes.Contains(data, []byte(name)); err != nil || got != want {
			t.Fatalf("%s contains the last submission: %t, want %t (%v)", path, got, want, err)
		}
	}
	r.open(m)
}

func TestReleasedBackupsRestore(t *testing.T) {
	needs.Root(t) // the recorded responses are root's, and whoever restores becomes the local user
	forEachRelease(t, func(t *testing.T, r release) {
		l := &lab{t: t, dir: t.TempDir()}
		t.Cleanup(l.end)
		m := l.machine("fresh", "--sim-gpus", "2")
		m.must("admin", "restore", r.path("state.backup"), "--name", "fresh")
		m.restart()
		r.compare(m, false)
	})
}

// holds is the content of holds.json.
type holds struct {
	Experiments []map[string]any  `json:"experiments"`
	Projects    map[string]any    `json:"projects"`
	Users       map[string]any    `json:"users"`
	Log         map[string]string `json:"log"`     // by experiment
	Metrics     map[string]any    `json:"metrics"` // of experiment 1
	Files       map[string]any    `json:"files"`   // of experiment 1
	More        map[string]any    `json:"more"`    // other responses, by path
	Datasets    map[string]any    `json:"datasets"`
	Contents    map[string]string `json:"contents"` // files in hex, by URL path
	Attempts    []attemptFiles    `json:"attempts"`
	Curves      map[uint64]string `json:"curves"` // as CSV, by experiment

	Prometheus map[string]prometheusFamily `json:"prometheus"` // by name
}

func (r release) holds(t testing.TB) (h holds) {
	t.Helper()
	strict := json.NewDecoder(bytes.NewReader(r.read(t, "holds.json")))
	strict.DisallowUnknownFields() // unknown fields would go unchecked
	if err := strict.Decode(&h); err != nil {
		t.Fatal(err)
	}
	return h
}

// compare checks that m returns everything that the release returned. A backup contains no run
// files.
func (r release) compare(m *machine, files bool) {
	t := m.lab.t
	t.Helper()
	want := r.holds(t)
	if !files { // a restored cluster runs on another machine
		deleteFields(want.Users, "runs_as", "machines")
	}
	for _, e := range want.Experiments {
		id := fmt.Sprint(e["id"])
		if e["paused"] != nil {
			delete(e, "waited_seconds") // still growing
		}
		if !files {
			deleteFields(e["result"], "text") // a line of the log
		}
		now := m.ask("/api/queue/" + id)
		m.holdsAsConditions("experiment "+id, e, now)
		m.holds("experiment "+id, e, now)
	}
	m.holds("projects", want.Projects, m.ask("/api/projects"))
	m.holds("users", want.Users, m.ask("/api/users"))
	for path, response := range want.More {
		if path == "/api/secrets" && !files { // sealed for machines that a restored cluster lacks
			for _, secret := range response.(map[string]any)["secrets"].([]any) {
				secret.(map[string]any)["machines"] = 0.0
			}
		}
		m.holds(path, response, m.ask(path))
	}
	if want.Datasets != nil {
		// These depend on who asks, on this disk and on the originals, which a data directory does
		// not contain. TestReleasedRunsContinue checks that the content is usable.
		deleteFields(want.Datasets, "ref", "machines", "holders", "problem", "boot_id")
		m.holds("datasets", want.Datasets, m.ask("/api/datasets"))
	}
	if r.isLatest() {
		m.wantPrometheus(want.Prometheus)
	}
	r.compareRecords(m)
	if !files {
		return
	}
	m.holds("files", want.Files, m.ask("/api/queue/1/files"))
	m.holds("metrics", want.Metrics, m.ask("/api/queue/1/metrics"))
	for path, content := range want.Contents {
		m.holds(path, content, hex.EncodeToString(m.fetch(path)))
	}
	for _, attempt := range want.Attempts {
		m.wantFiles(attempt)
	}
	for id, curves := range want.Curves {
		m.wantCurves(id, curves)
	}
	for id, text := range want.Log {
		if got := m.must("logs", id); !strings.Contains(got, strings.TrimSpace(text)) {
			t.Errorf("the log of experiment %s is %q, want %q", id, got, text)
		}
	}
}

// holdsAsConditions checks that a run has a condition for each field that a release had in its place,
// and deletes those fields from was.
func (m *machine) holdsAsConditions(at string, was map[string]any, now any) {
	m.lab.t.Helper()
	conditions, _ := now.(map[string]any)["conditions"].([]any)
	codes, _ := was["codes"].(map[string]any)
	for field, types := range map[string][]any{"requeued": {"requeued", "outage"}, "warning": {"warning"}, "outage": {"outage"}} {
		wasSet := was[field] != nil && was[field] != ""
		if wasSet && !slices.ContainsFunc(conditions, func(c any) bool { return slices.Contains(types, c.(map[string]any)["type"]) }) {
			m.lab.t.Errorf("%s has no condition for its %s %v", at, field, was[field])
		}
		delete(was, field)
		delete(codes, field)
	}
}

// deleteFields removes the named fields from a JSON value, at any depth.
func deleteFields(v any, names ...string) {
	switch v := v.(type) {
	case map[string]any:
		for _, name := range names {
			delete(v, name)
		}
		for _, field := range v {
			deleteFields(field, names...)
		}
	case []any:
		for _, item := range v {
			deleteFields(item, names...)
		}
	}
}

// compareRecords checks the records that have no constant API response, such as the decaying
// fair-share usage, by comparing a new backup with the release's.
func (r release) compareRecords(m *machine) {
	t := m.lab.t
	t.Helper()
	backup := m.must("admin", "backup", "-")
	for line := range bytes.Lines(r.read(t, "state.backup")) {
		var x struct {
			Table  string
			Record json.RawMessage
		}
		m.lab.must(json.Unmarshal(line, &x))
		switch x.Table {
		case "shares", "histories", "usage":
		case "reservations":
			if time.Until(decodeJSON[struct{ To time.Time }](t, x.Record).To) < time.Hour {
				continue
			}
		case "keys":
			// Keys expire after seven days. Each start adds a join token's key, so killed.tar.*
			// lacks the last one.
			age := time.Since(time.Unix(0, decodeJSON[struct{ At int64 }](t, x.Record).At))
			if age > 6*24*time.Hour || bytes.Contains(line, []byte("join-token-")) {
				continue
			}
		default:
			continue
		}
		if !strings.Contains(backup, string(line)) {
			t.Errorf("the state has lost %s", line)
		}
	}
}

// rewordedSinceFirstRelease maps the first release's messages to their current wording.
var rewordedSinceFirstRelease = strings.NewReplacer(
	"reached its time limit on", "timed out on",
	"was assigned to", "assigned to",
	"was cancelled on", "cancelled on",
	"waits until experiment 8 has completed", "Waiting for run 8 to complete",
)

// equivalent reports whether a response field changed without losing stored data.
func equivalent(key string, was, now any) bool {
	switch key {
	case "activity": // counts the days before today
		return true
	case "redirects": // the node's current listen addresses
		return true
	case "best": // guessed since version 8 for a project without a chosen metric
		return was == nil
	case "reason", "sentence", "what": // the first release returned these without codes
		return rewordedSinceFirstRelease.Replace(fmt.Sprint(was)) == now
	case "index": // last change, including measuring a run's files
		before, _ := was.(float64)
		after, ok := now.(float64)
		return ok && after >= before
	case "modified_at": // the archive rounds file times
		before, beforeErr := time.Parse(time.RFC3339Nano, fmt.Sprint(was))
		after, afterErr := time.Parse(time.RFC3339Nano, fmt.Sprint(now))
		return beforeErr == nil && afterErr == nil && after.Sub(before).Abs() < time.Microsecond
	}
	return false
}

// holds checks that got has every value of want.
func (m *machine) holds(at string, want, got any) {
	m.lab.t.Helper()
	switch want := want.(type) {
	case map[string]any:
		now, _ := got.(map[string]any)
		codes, _ := want["codes"].(map[string]any)
		for key, v := range want {
			if text, _ := now[key].(string); codes[key] != nil && text != "" {
				continue // the wording may change; the code and its arguments are compared instead
			}
			texts, _ := now[key].([]any)
			if list, is := v.([]any); is && codes[key+".0"] != nil && len(list) <= len(texts) {
				continue // likewise for a list of texts
			}
			if key == "runs_as" && os.Geteuid() != 0 {
				continue // it describes the responding node, which was root's
			}
			if !equivalent(key, v, now[key]) {
				m.holds(at+"."+key, v, now[key])
			}
		}
	case []any:
		now, _ := got.([]any)
		if len(now) < len(want) {
			m.lab.t.Errorf("%s has %d items, had %d", at, len(now), len(want))
			return
		}
		for i, v := range want {
			m.holds(fmt.Sprintf("%s[%d]", at, i), v, now[i])
		}
	default:
		if want != got {
			m.lab.t.Errorf("%s is %v, was %v", at, got, want)
		}
	}
}

func (m *machine) ask(path string) any {
	m.lab.t.Helper()
	return decodeJSON[any](m.lab.t, m.fetch(path))
}

func (m *machine) fetch(path string) []byte {
	m.lab.t.Helper()
	token, err := datadir.ReadToken(m.Dir)
	m.lab.must(err)
	r, err := http.NewRequestWithContext(m.lab.t.Context(), http.MethodGet, "http://"+m.HTTP+path, nil)
	m.lab.must(err)
	r.Header.Set("Authorization", "Bearer "+token)
	answer, err := http.DefaultClient.Do(r)
	m.lab.must(err)
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	m.lab.must(err)
	if answer.StatusCode != http.StatusOK {
		m.lab.t.Fatalf("%s answered %s: %s", path, answer.Status, body)
	}
	return body
}
