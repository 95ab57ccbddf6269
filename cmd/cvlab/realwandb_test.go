//go:build integration

package main

import (
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api/client"
)

// wandbService stands in for W&B's server, so that the real package contacts nothing else.
type wandbService struct {
	requests atomic.Int64
	uploaded atomic.Bool // a row of the history has arrived
}

func (s *wandbService) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.requests.Add(1)
	var from io.Reader = r.Body
	if r.Header.Get("Content-Encoding") == "gzip" {
		unzipped, err := gzip.NewReader(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		from = unzipped
	}
	data, _ := io.ReadAll(from) // a partial request matches nothing
	body := string(data)
	response := `{"data": {"serverInfo": {"features": [], "messages": []}}}`
	switch {
	case strings.HasSuffix(r.URL.Path, "/file_stream") && strings.Contains(body, "wandb-history.jsonl") && strings.Contains(body, "val/acc"):
		s.uploaded.Store(true)
	case strings.Contains(body, "upsertBucket"):
		// The name is the run's ID. With another one, the package would use two directories.
		var request struct{ Variables struct{ Name string } }
		if err := json.Unmarshal(data, &request); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		const run = `{"id": "1", "name": %q, "displayName": "a", "project": {"name": "vision", "entity": {"name": "lab"}}}`
		response = fmt.Sprintf(`{"data": {"upsertBucket": {"bucket": `+run+`}}}`, request.Variables.Name)
	case strings.Contains(body, "createRunFiles"):
		response = `{"data": {"createRunFiles": {"runID": "1", "uploadHeaders": [], "files": []}}}`
	case strings.Contains(body, "viewer"):
		response = `{"data": {"viewer": {"id": "1", "entity": "lab", "username": "lab", "flags": "{}", "teams": {"edges": []}}}}`
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = io.WriteString(w, response) // the client may have exited
}

// curvesOf describes each series by its number of points, last step and last value.
func curvesOf(t *testing.T, m *machine, id uint64) (curves []string) {
	t.Helper()
	got, err := m.client().Metrics(t.Context(), id, 0, 100)
	if err != nil {
		return []string{err.Error()}
	}
	for _, s := range got.Series {
		if s.File != "system.jsonl" {
			curves = append(curves, fmt.Sprintf("%s: %d to %v = %.3g", s.Key, s.Count, float64(s.LastStep), float64(s.Last)))
		}
	}
	return curves
}

func TestLibrariesLogToWandb(t *testing.T) {
	frameworks := needs.Frameworks(t)
	service := new(wandbService)
	server := httptest.NewServer(service)
	defer server.Close()
	env := []string{"WANDB_BASE_URL=" + server.URL, "WANDB_ERROR_REPORTING=false", "HF_HUB_OFFLINE=1", "HF_HUB_DISABLE_TELEMETRY=1", "HOME=" + t.TempDir(), "OMP_NUM_THREADS=1"}
	code := t.TempDir()
	l := newLab(t, 2, "--cpu-slots", "1")
	l.must(os.CopyFS(code, os.DirFS("testdata/wandb")))
	host, other := l.machines[0], l.machines[1]
	host.must("machine", "drain", other.Name)
	last := uint64(0)
	submit := func(args ...string) uint64 {
		all := []string{"run", "--gpus", "0", "--code", code, "--python", frameworks}
		for _, kv := range env {
			all = append(all, "--env", kv)
		}
		host.must(append(all, args...)...)
		last++
		return last
	}
	finish := func(t *testing.T, id uint64) string {
		t.Helper()
		l.eventually(5*time.Minute, "the run to end", func() bool { return l.get(other, id).EndedAt != nil })
		out := other.must("logs", word(id))
		if status := l.get(other, id).Status; status != fsm.Completed {
			t.Fatalf("the run is %s:\n%s", status, out)
		}
		return out
	}
	images := func(id uint64) (n int) {
		media, _ := other.client().Media(t.Context(), client.FilesQuery{ID: id}) // empty until the run starts
		for _, s := range media.Series {
			n += s.Files
		}
		return n
	}
	plain := []string{"epoch: 3 to 2 = 12", "lr: 1 to 40 = 0.125", "test/acc: 1 to 2 = 0.25", "train.loss: 3 to 2 = 0.333", "val/acc: 3 to 12 = 0.7"}
	wantPlain := func(t *testing.T, id uint64) {
		t.Helper()
		if got := curvesOf(t, other, id); !slices.Equal(got, plain) {
			t.Errorf("curves %q, want %q", got, plain)
		}
		l.eventually(time.Minute, "nine images", func() bool { return images(id) == 9 })
	}
	importRuns := func(t *testing.T, dir string) uint64 {
		t.Helper()
		host.expect(t, 0, []string{"project", "import", dir}, "1 imported, 0 already imported, 0 skipped")
		host.expect(t, 0, []string{"project", "import", dir}, "0 imported, 1 already imported")
		last++
		l.waitStatus(other, last, fsm.Completed)
		return last
	}

	t.Run("live without a key", func(t *testing.T) {
		gate := filepath.Join(t.TempDir(), "open")
		outside := t.TempDir()
		id := submit("--env", "GATE="+gate, "--env", "WANDB_DIR="+outside, "--", "python", "plain.py")
		l.eventually(2*time.Minute, "curves and images on the other node", func() bool { return len(curvesOf(t, other, id)) == len(plain) && images(id) == 9 })
		wantPlain(t, id)
		l.must(os.WriteFile(gate, nil, 0o644))
		if out := finish(t, id); !strings.Contains(out, "cvlab secret set WANDB_API_KEY") || service.requests.Load() > 0 {
			t.Errorf("%d requests to W&B, and the output:\n%s", service.requests.Load(), out)
		}
		wantPlain(t, importRuns(t, outside)) // W&B's own file has the same values
	})
	t.Run("a run without cvlab", func(t *testing.T) {
		cmd := exec.CommandContext(t.Context(), filepath.Join(frameworks, "bin", "python"), filepath.Join(code, "plain.py"))
		cmd.Dir = t.TempDir()
		cmd.Env = append(slices.Clone(env), "WANDB_MODE=offline")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		id := importRuns(t, filepath.Join(cmd.Dir, "wandb"))
		wantPlain(t, id)
		if d := l.get(other, id); d.Project != "vision" || d.Name != "plain" || !strings.Contains(d.Config, "lr: 1e-05") || len(d.Metrics) == 0 {
			t.Errorf("imported as %+v", d)
		}
	})
	t.Run("with a key", func(t *testing.T) {
		id := submit("--env", "WANDB_API_KEY="+strings.Repeat("0123456789", 4), "--", "python", "plain.py")
		if out := finish(t, id); strings.Contains(out, "W&B runs offline") || !service.uploaded.Load() {
			t.Errorf("the history did not reach W&B:\n%s", out)
		}
		wantPlain(t, id)
	})
	t.Run("ranks", func(t *testing.T) {
		id := submit("--", "python", "ranks.py")
		out := finish(t, id)
		if got, want := curvesOf(t, other, id), []string{"loss: 2 to 1 = 0.5", "rank1/loss: 1 to 0 = 2"}; !slices.Equal(got, want) {
			t.Errorf("curves %q, want %q\n%s", got, want, out)
		}
	})
	t.Run("Lightning and the Trainer", func(t *testing.T) {
		id := submit("--", "python", "loggers.py")
		finish(t, id)
		got := "\n" + strings.Join(curvesOf(t, other, id), "\n")
		t.Log(got)
		// Each W&B run is a training.
		for _, want := range []string{"#1/train_mse: 6 to 11 ", "#1/val_mse: 3 to 11 ", "#1/tensor: 1 to 11 = 1.5", "#2/train/loss: 4 to 8 ", "#2/eval/loss: 2 to 8 "} {
			if !strings.Contains(got, "\n"+want) {
				t.Errorf("%q is missing", want)
			}
		}
	})
	t.Run("a search stops the weak trial", func(t *testing.T) {
		first := submit("--env", "FIRST="+word(last+1), "--search", "trials=4", "--search", "method=random", "--search", "stop=median", "--search", "first_check=2",
			"--search", "ranges.lr={min: 0.1, max: 0.9}", "--", "python", "trial.py", "{--lr}")
		l.eventually(5*time.Minute, "the last trial to be stopped", func() bool { return l.get(other, first+3).EndedAt != nil })
		if out := other.must("search", word(first)); !strings.Contains(out, "val/acc") || !strings.Contains(out, "stopped") {
			t.Errorf("the search:\n%s", out)
		}
	})
}
