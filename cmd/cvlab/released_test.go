package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node"
)

// released names the data formats that users may have on their disks: 1 is that of c9d313b, 2 that of 1d18724, 3 that of d63c536, 4 that of
// 81c02aa, 5 that of ce42951, 6 that of ad63c7f, 7 that of d4ec04f, 8 that of 680ba84, 9 that of a877bc5, 10 that of 398bfea. Each folder has the data directory of a stopped node with a past of every kind, a backup
// of it, and what the API answered then.
func released() []string { return []string{"1", "2", "3", "4", "5", "6", "7", "8", "9", "10"} }

type holds struct {
	Experiments []map[string]any  `json:"experiments"`
	Projects    map[string]any    `json:"projects"`
	Users       map[string]any    `json:"users"`
	Log         map[string]string `json:"log"`
	Metrics     map[string]any    `json:"metrics"`
	Files       map[string]any    `json:"files"`
	// Answers are of other questions, by their paths.
	Answers map[string]map[string]any `json:"answers"`
	// MailPassword was stored in clear text.
	MailPassword string `json:"mail_password"`
	// Records are lines of the backup for which no answer stays the same: reservations pass, and the usage for fair share fades.
	Records []string `json:"records"`
}

func TestWhatReleasedVersionsStoredOpens(t *testing.T) {
	t.Parallel()
	for _, format := range released() {
		folder, err := filepath.Abs(filepath.Join("testdata", "released", format))
		if err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(filepath.Join(folder, "holds.json"))
		if err != nil {
			t.Fatal(err)
		}
		var want holds
		if err := json.Unmarshal(text, &want); err != nil {
			t.Fatal(err)
		}
		t.Run("directory of format "+format, func(t *testing.T) {
			t.Parallel()
			l := &lab{t: t, dir: t.TempDir()}
			t.Cleanup(l.end)
			m := l.machine("lab-0", "--sim-gpus", "2")
			execute(t, l.dir, "tar", "-xzf", filepath.Join(folder, "data.tar.gz"))
			l.must(os.Rename(filepath.Join(l.dir, "data"), m.dir))
			m.must("reset-identity", "--keep")
			m.restart()
			m.compare(want, true)
			m.must("cluster", "raise")
			l.waitVersion(fsm.Newest)
			m.waitSealed(want.MailPassword)
			m.compare(want, true)
		})
		t.Run("backup of format "+format, func(t *testing.T) {
			t.Parallel()
			l := &lab{t: t, dir: t.TempDir()}
			t.Cleanup(l.end)
			m := l.machine("fresh", "--sim-gpus", "2")
			m.must("restore", filepath.Join(folder, "state.backup"), "--name", "fresh")
			m.restart()
			m.compare(want, false)
		})
	}
}

// waitSealed waits until backups no longer have a mail server's password, if there is one.
func (m *machine) waitSealed(password string) {
	m.lab.t.Helper()
	if password == "" {
		return
	}
	m.lab.eventually(30*time.Second, "the mail server's password to be sealed", func() bool {
		backup := m.must("backup", "-")
		return !strings.Contains(backup, password) && strings.Contains(backup, fsm.MailPassword().Name)
	})
}

// compare demands that everything that was answered then is answered now. A backup has no files of runs.
func (m *machine) compare(want holds, files bool) {
	m.lab.t.Helper()
	for _, e := range want.Experiments {
		id := fmt.Sprint(e["id"])
		m.holds("experiment "+id, e, m.ask("/api/queue/"+id))
	}
	m.holds("projects", want.Projects, m.ask("/api/projects"))
	m.holds("users", want.Users, m.ask("/api/users"))
	if len(want.Records) > 0 {
		backup := m.must("backup", "-")
		for _, record := range want.Records {
			if !strings.Contains(backup, record) {
				m.lab.t.Errorf("the state has lost %s", record)
			}
		}
	}
	if !files {
		return
	}
	for path, answer := range want.Answers {
		m.holds(path, answer, m.ask(path))
	}
	m.holds("files", want.Files, m.ask("/api/queue/1/files"))
	m.holds("metrics", want.Metrics, m.ask("/api/queue/1/metrics"))
	for id, text := range want.Log {
		if got := m.must("logs", id); !strings.Contains(got, strings.TrimSpace(text)) {
			m.lab.t.Errorf("the log of experiment %s is %q, want %q", id, got, text)
		}
	}
}

// moves are fields that tell of today, or of the last change, and not of what was stored; the archive has rounded the times of files. Addresses of
// notifications are secrets, so answers shorten them.
func moves() []string { return []string{"activity", "index", "position", "modified_at", "notify"} }

// holds walks what was answered and looks for the same now.
func (m *machine) holds(at string, want, got any) {
	m.lab.t.Helper()
	switch want := want.(type) {
	case map[string]any:
		now, _ := got.(map[string]any)
		for key, v := range want {
			guessedNow := key == "best" && v == nil // a project without a chosen metric had no best experiment before version 8
			if !slices.Contains(moves(), key) && !guessedNow {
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
	token, err := node.ReadToken(m.dir)
	m.lab.must(err)
	r, err := http.NewRequestWithContext(m.lab.t.Context(), http.MethodGet, "http://"+m.http+path, nil)
	m.lab.must(err)
	r.Header.Set("Authorization", "Bearer "+token)
	answer, err := http.DefaultClient.Do(r)
	m.lab.must(err)
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	m.lab.must(err)
	var v any
	if err := json.Unmarshal(body, &v); err != nil || answer.StatusCode != http.StatusOK {
		m.lab.t.Fatalf("%s answered %s: %s", path, answer.Status, body)
	}
	return v
}
