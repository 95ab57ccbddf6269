package python

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

// badDay is a script that runs while one machine drops all connections, a leader is elected, and a
// transfer is interrupted.
const badDay = `
import warnings
from cvlab_client import Lab, Refused

lab = Lab()
run = lab.run(1)
assert run.download("best.pt").read_bytes() == b"0123456789"
assert run.cancel().id == 1
with warnings.catch_warnings(record=True) as caught:
    assert run.files() == []
assert "run 1 lacks last.pt: lost with gpu2" in [str(w.message) for w in caught], caught
try:
    lab.run(7)
except Refused as e:
    assert e.status == 404 and e.hint == "cvlab queue lists them", e
else:
    raise AssertionError("there is no run 7")
`

// The Python client fails over to the next machine, retries a change with the same idempotency key,
// and resumes an interrupted transfer.
func TestClientOnABadDay(t *testing.T) {
	interpreter := python(t)
	dir := t.TempDir()
	for name, text := range map[string]string{"cvlab_client.py": Client, "script.py": badDay} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	var mu sync.Mutex
	var keys, ranges []string
	lab := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if r.Header.Get("Authorization") != "Bearer cvu_ana" {
			t.Errorf("%s comes as %q", r.URL, r.Header.Get("Authorization"))
		}
		switch r.URL.Path {
		case "/api/cluster":
			fmt.Fprint(w, `{"nodes": []}`)
		case "/api/queue/1":
			fmt.Fprint(w, `{"id": 1, "name": "a", "status": "running", "message": "", "metrics": {}, "params": {}, "tags": []}`)
		case "/api/queue/1/cancel":
			if keys = append(keys, r.Header.Get("Idempotency-Key")); len(keys) == 1 {
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			fmt.Fprint(w, `{}`)
		case "/api/queue/1/files":
			fmt.Fprint(w, `{"files": [], "next": "", "missing": [{"path": "last.pt"}], "missing_note": "lost with gpu2"}`)
		case "/api/queue/1/files/best.pt":
			if ranges = append(ranges, r.Header.Get("Range")+r.Header.Get("If-Range")); len(ranges) == 1 {
				w.Header().Set("ETag", `"v1"`)
				w.Header().Set("Content-Length", "10")
				fmt.Fprint(w, "0123") // then the connection is closed
				return
			}
			w.Header().Set("Content-Length", "6")
			w.WriteHeader(http.StatusPartialContent)
			fmt.Fprint(w, "456789")
		default:
			w.WriteHeader(http.StatusNotFound)
			fmt.Fprint(w, `{"title": "Not Found", "detail": "experiment 7 does not exist", "hint": "cvlab queue lists them"}`)
		}
	}))
	defer lab.Close()
	rude, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var hangsUp sync.WaitGroup
	hangsUp.Go(func() {
		for {
			c, err := rude.Accept()
			if err != nil {
				return
			}
			c.Close()
		}
	})
	defer hangsUp.Wait()
	defer rude.Close()

	cmd := exec.CommandContext(t.Context(), interpreter, "-W", "error::ResourceWarning", "script.py")
	cmd.Dir = dir
	cmd.Env = []string{"HOME=" + dir, "PATH=" + os.Getenv("PATH"), "CVLAB_TOKEN=cvu_ana", "CVLAB_SERVER_URL=http://" + rude.Addr().String() + "," + lab.URL}
	if out, err := cmd.CombinedOutput(); err != nil || strings.Contains(string(out), "ResourceWarning") {
		t.Fatalf("%v\n%s", err, out)
	}
	if len(keys) != 2 || keys[0] == "" || keys[0] != keys[1] {
		t.Errorf("a repeat has the keys %q", keys)
	}
	if !slices.Equal(ranges, []string{"", `bytes=4-"v1"`}) {
		t.Errorf("the file was asked for by %q", ranges)
	}
}
