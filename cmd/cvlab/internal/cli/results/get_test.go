package results

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// shakyServer serves the files of experiment 1 over connections that break.
type shakyServer struct {
	mu    sync.Mutex
	files map[string][]byte
	most  int // bytes that one answer gives before it breaks off; 0 for all
	sent  int
	lost  []api.RunFile
	// before each answer with content, and before each checksum, with the lock held
	before, beforeSum func(s *shakyServer)
}

// ServeHTTP speaks as much of the API as get needs.
func (s *shakyServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	path, isFile := strings.CutPrefix(r.URL.Path, "/api/queue/1/files/")
	q := r.URL.Query()
	switch {
	case !isFile:
		page := api.RunFiles{Missing: s.lost, Lost: true, MissingNote: "lost on gpu1"}
		for name, data := range s.files {
			page.Files = append(page.Files, api.RunFile{Path: name, Size: int64(len(data)), Attempt: 3, ModifiedAt: time.Unix(1e9, 0)})
		}
		_ = json.NewEncoder(w).Encode(page)
	case q.Has("sha256"):
		if s.beforeSum != nil {
			s.beforeSum(s)
		}
		from, _ := strconv.Atoi(q.Get("from"))
		n, _ := strconv.Atoi(q.Get("sha256"))
		if from+n > len(s.files[path]) {
			w.WriteHeader(http.StatusConflict)
			return
		}
		sum := sha256.Sum256(s.files[path][from : from+n])
		_ = json.NewEncoder(w).Encode(api.FileSum{SHA256: hex.EncodeToString(sum[:])})
	default:
		if s.before != nil {
			s.before(s)
		}
		http.ServeContent(&breaking{w, s}, r, "", time.Time{}, bytes.NewReader(s.files[path]))
	}
}

type breaking struct {
	http.ResponseWriter
	s *shakyServer
}

func (b *breaking) Write(p []byte) (int, error) {
	if b.s.most > 0 && len(p) > b.s.most {
		n, _ := b.ResponseWriter.Write(p[:b.s.most])
		b.s.sent += n
		return n, io.ErrShortWrite
	}
	n, err := b.ResponseWriter.Write(p)
	b.s.sent += n
	return n, err
}

// fetch runs cvlab get against the server.
func (s *shakyServer) fetch(t *testing.T, wanted, dir string) error {
	t.Helper()
	server := httptest.NewServer(s)
	defer server.Close()
	c, err := client.New(client.Options{URL: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	ios := &term.IO{Stdout: io.Discard, Stderr: io.Discard}
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	return download{query: client.FilesQuery{ID: 1}, dir: dir, replacer: &replacer{ios: ios}}.get(ctx, ios, c, wanted)
}

func noise(n int) []byte {
	r := rand.NewChaCha8([32]byte{1})
	b := make([]byte, n)
	_, _ = r.Read(b)
	return b
}

// tree gives the files of a directory with their contents.
func tree(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	err := filepath.WalkDir(dir, func(p string, d os.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			var text []byte
			text, err = os.ReadFile(p)
			all[strings.TrimPrefix(p, dir+"/")] = string(text)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// Connections break all the time: what has come is kept, and the files are the same to the last
// byte.
func TestGetGoesOnAfterBrokenConnections(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	big := noise(1 << 20)
	s := &shakyServer{files: map[string][]byte{"checkpoints/last.pt": big, "empty": nil, "a/b/c d%?.txt": []byte("x")}, most: 20 << 10}
	dir := t.TempDir()
	if err := s.fetch(t, "", dir); err != nil {
		t.Fatal(err)
	}
	got := tree(t, dir)
	if len(got) != 3 || got["checkpoints/last.pt"] != string(big) || got["a/b/c d%?.txt"] != "x" {
		t.Errorf("%d files; the large one has %d bytes", len(got), len(got["checkpoints/last.pt"]))
	}
	if s.sent > len(big)+1 {
		t.Errorf("%d bytes were sent for %d", s.sent, len(big)+1)
	}
	s.sent = 0
	if err := s.fetch(t, "", dir); err != nil || s.sent > 0 {
		t.Errorf("the second time %d bytes were sent, %v", s.sent, err)
	}
}

func TestGetPutsFilesWhereCpWould(t *testing.T) {
	s := &shakyServer{files: map[string][]byte{"ckpt/a.pt": []byte("a"), "ckpt/b/c.pt": []byte("c"), "ckpt2": []byte("2")}}
	for wanted, want := range map[string][]string{
		"": {"ckpt/a.pt", "ckpt/b/c.pt", "ckpt2"}, "ckpt": {"ckpt/a.pt", "ckpt/b/c.pt"}, "ckpt/b": {"b/c.pt"}, "ckpt/b/c.pt": {"c.pt"}, "ckpt2": {"ckpt2"},
	} {
		dir := filepath.Join(t.TempDir(), "new")
		if err := s.fetch(t, wanted, dir); err != nil {
			t.Fatal(err)
		}
		var got []string
		for name := range tree(t, dir) {
			got = append(got, name)
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("get %q: %q, want %q", wanted, got, want)
		}
	}
	if err := s.fetch(t, "ckp", t.TempDir()); err == nil {
		t.Error("a part of a name was taken for a directory")
	}
}

// A file that is written anew while it is fetched is fetched anew; one that never holds still is
// given up, and nothing half is left in its place.
func TestGetOfAFileThatChanges(t *testing.T) {
	t.Parallel()
	old := noise(100 << 10)
	fresh := bytes.Repeat([]byte("fresh"), 30<<10)
	changes := 0
	s := &shakyServer{files: map[string][]byte{"f": old}, most: 20 << 10}
	s.before = func(s *shakyServer) {
		if changes++; changes == 3 {
			s.files["f"] = fresh
		}
	}
	dir := t.TempDir()
	if err := s.fetch(t, "", dir); err != nil {
		t.Fatal(err)
	}
	if got := tree(t, dir); got["f"] != string(fresh) {
		t.Errorf("%d files, the file has %d bytes, want %d", len(got), len(got["f"]), len(fresh))
	}
	s = &shakyServer{files: map[string][]byte{"f": old}}
	s.beforeSum = func(s *shakyServer) {
		changes++
		s.files["f"] = slices.Concat([]byte(fmt.Sprint(changes)), old)
	}
	dir = t.TempDir()
	err := s.fetch(t, "", dir)
	if got := tree(t, dir); err == nil || got["f"] != "" {
		t.Errorf("a file that never holds still: %v, %d bytes", err, len(got["f"]))
	}
}

// S19, S20: neither a server nor a link in the directory makes get write elsewhere.
func TestGetNeverLeavesItsDirectory(t *testing.T) {
	outside := t.TempDir()
	for name, linked := range map[string]string{"../x": "", "/etc/x": "", "a/../../x": "", "link/x": "link", "link": "link"} {
		dir := t.TempDir()
		if linked != "" {
			if err := os.Symlink(outside, filepath.Join(dir, linked)); err != nil {
				t.Fatal(err)
			}
		}
		s := &shakyServer{files: map[string][]byte{name: []byte("x")}}
		if err := s.fetch(t, "", dir); err == nil {
			t.Errorf("%s was fetched", name)
		}
		if left := tree(t, outside); len(left) > 0 {
			t.Fatalf("%s was written outside: %v", name, left)
		}
	}
}

func TestGetNamesLostFiles(t *testing.T) {
	s := &shakyServer{files: map[string][]byte{"out/a": {1}}, lost: []api.RunFile{{Path: "out/best.pt"}}}
	dir := t.TempDir()
	for _, wanted := range []string{"", "out", "out/best.pt"} {
		if err := s.fetch(t, wanted, dir); err == nil || !strings.Contains(err.Error(), "lost on gpu1\n  out/best.pt") {
			t.Errorf("get %q: %v", wanted, err)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "out/a")); err != nil {
		t.Errorf("the other file was not downloaded: %v", err)
	}
	if err := s.fetch(t, "out/a", dir); err != nil {
		t.Errorf("a file that is not lost: %v", err)
	}
}
