package server

import (
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// labWithFiles has run experiment 1 of ana's, which left files.
func labWithFiles(t *testing.T) *lab {
	t.Helper()
	l := newLab(t)
	id := l.submit("ana", fsm.Spec{Project: "cats"})
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	l.files = map[fsm.Token]fstest.MapFS{l.start(id): {
		"config.yaml":         {Data: []byte("lr: 1\n"), ModTime: at},
		"metrics.csv":         {Data: []byte("step,loss\n"), ModTime: at},
		"checkpoints/last.pt": {Data: []byte("0123456789"), ModTime: at},
		"page.html":           {Data: []byte("<script>alert(1)</script>"), ModTime: at},
		"a\"b;c\n.txt":        {Data: []byte("odd"), ModTime: at},
		"100%.txt":            {Data: []byte("all"), ModTime: at},
		"pipe":                {Mode: fs.ModeNamedPipe},
	}}
	return l
}

func TestFilesAreListedPageByPage(t *testing.T) {
	l := labWithFiles(t)
	c := l.client(l.serve(), tokenViewer)
	kinds := map[string]string{}
	for q := (client.FilesQuery{ID: 1, Limit: 2}); ; {
		page, err := c.Files(t.Context(), q)
		if err != nil || len(page.Files) > 2 || page.Passed != 2 {
			t.Fatalf("%+v, %v", page, err)
		}
		for _, f := range page.Files {
			kinds[f.Path] = f.Kind
			if f.Attempt != 1 || f.Node != "gpu1" || f.NodeID != nodeA {
				t.Errorf("%+v", f)
			}
		}
		if q.Cursor = page.Next; q.Cursor == "" {
			break
		}
	}
	for path, want := range map[string]string{"config.yaml": "config", "metrics.csv": "metrics", "checkpoints/last.pt": "checkpoint", "page.html": "other"} {
		if kinds[path] != want {
			t.Errorf("%s is %q, want %q", path, kinds[path], want)
		}
	}
	if len(kinds) != 7 {
		t.Errorf("%d files, want 7", len(kinds))
	}
}

// S19: a path means one file below the run directory, or nothing.
func TestFilePathsLeadNowhereElse(t *testing.T) {
	l := labWithFiles(t)
	for path, want := range map[string]int{
		"../x": 400, "..%2fx": 400, "..%2f..%2f..%2fetc%2fpasswd": 400, "%252e%252e/x": 404, `..%5cx`: 400, `a%5c..%5c..%5cx`: 400,
		"/etc/passwd": 400, "%2fetc%2fpasswd": 400, "a%00": 400, strings.Repeat("a", 4097): 400, "a/./b//c": 400, "a/%2e/b": 400,
		"\u2025/x": 404, "\uff0e\uff0e/x": 404, "config.yaml.": 404, "config.yaml/": 400, "..": 400, "pipe": 409, "none": 404, "config.yaml": 200,
	} {
		if w := l.ask("GET", "/api/queue/1/files/"+path, tokenViewer, ""); w.Code != want {
			t.Errorf("%.60q: status %d, want %d: %s", path, w.Code, want, w.Body)
		}
	}
}

// S26: whatever a run has written, a browser saves it and does not run it.
func TestFilesAreNeverShownByBrowsers(t *testing.T) {
	l := labWithFiles(t)
	for _, path := range []string{"page.html", "a%22b%3bc%0a.txt", "100%25.txt"} {
		w := l.ask("GET", "/api/queue/1/files/"+path, tokenViewer, "")
		h := w.Header()
		if w.Code != 200 || h.Get("Content-Type") != "application/octet-stream" || h.Get("X-Content-Type-Options") != "nosniff" ||
			!strings.HasPrefix(h.Get("Content-Disposition"), "attachment; filename") || !strings.HasPrefix(h.Get("Content-Security-Policy"), "sandbox;") {
			t.Errorf("%s: status %d, %v", path, w.Code, h)
		}
		if strings.ContainsAny(h.Get("Content-Disposition"), "\n\r") {
			t.Errorf("%s breaks the header: %q", path, h.Get("Content-Disposition"))
		}
	}
}

func TestFilesHaveRanges(t *testing.T) {
	l := labWithFiles(t)
	const path = "/api/queue/1/files/checkpoints/last.pt"
	whole := l.ask("GET", path, tokenViewer, "")
	tag := whole.Header().Get("ETag")
	if whole.Body.String() != "0123456789" || tag == "" {
		t.Fatalf("%q with tag %q", whole.Body, tag)
	}
	for _, c := range []struct {
		header []string
		status int
		body   string
	}{
		{[]string{"Range: bytes=3-5"}, 206, "345"},
		{[]string{"Range: bytes=-2"}, 206, "89"},
		{[]string{"Range: bytes=4-", "If-Range: " + tag}, 206, "456789"},
		{[]string{"Range: bytes=4-", `If-Range: "old"`}, 200, "0123456789"},
		{[]string{"Range: bytes=10-"}, 416, ""},
		{[]string{"If-None-Match: " + tag}, 304, ""},
	} {
		w := l.ask("GET", path, tokenViewer, "", c.header...)
		if w.Code != c.status || c.status != 416 && w.Body.String() != c.body {
			t.Errorf("%v: status %d, %q; want %d, %q", c.header, w.Code, w.Body, c.status, c.body)
		}
	}
}

func TestClientReadsFilesFromAnywhere(t *testing.T) {
	l := labWithFiles(t)
	c := l.client(l.serve(), tokenViewer)
	q := client.FilesQuery{ID: 1}
	for _, from := range []int64{0, 4} {
		body, size, err := c.OpenFile(t.Context(), q, "checkpoints/last.pt", from)
		if err != nil || size != 10 {
			t.Fatalf("from %d: size %d, %v", from, size, err)
		}
		text, err := io.ReadAll(body)
		body.Close()
		if string(text) != "0123456789"[from:] || err != nil {
			t.Errorf("from %d: %q, %v", from, text, err)
		}
	}
	sum, err := c.SumFile(t.Context(), q, "checkpoints/last.pt", 2, 3)
	if want := sha256.Sum256([]byte("234")); err != nil || !slices.Equal(sum, want[:]) {
		t.Errorf("sum %x, %v", sum, err)
	}
	_, err = c.SumFile(t.Context(), q, "checkpoints/last.pt", 2, 9)
	if e, ok := errors.AsType[*api.Error](err); !ok || e.Status != http.StatusConflict {
		t.Errorf("the sum of more than there is: %v", err)
	}
}

// What cannot be told now is told apart from what is not there.
func TestFilesOfWhatIsAway(t *testing.T) {
	l := newLab(t)
	waits := l.submit("ana", fsm.Spec{})
	if w := l.ask("GET", api.QueuePath(waits, "/files"), tokenViewer, ""); w.Code != 200 || !strings.Contains(w.Body.String(), "has not started yet") {
		t.Errorf("before the start: status %d, %s", w.Code, w.Body)
	}
	if w := l.ask("GET", api.QueuePath(waits, "/files?attempt=3"), tokenViewer, ""); w.Code != 404 {
		t.Errorf("attempt 3 of none: status %d", w.Code)
	}
	gone := l.start(waits)
	l.finish(gone, fsm.ClassCompleted, 0)
	if w := l.ask("GET", api.QueuePath(waits, "/files"), tokenViewer, ""); w.Code != 404 || !strings.Contains(w.Body.String(), "it ran on gpu1") {
		t.Errorf("after its files were deleted: status %d, %s", w.Code, w.Body)
	}
	l.apply(&fsm.Grant{Access: fsm.Access{ID: "j", Kind: fsm.AccessJoin, Secret: []byte("0123456789abcdef"), Uses: 1}})
	l.apply(&fsm.Admit{Node: fsm.Node{ID: nodeB, Name: "gpu2", CPUSlots: 1}, Access: "j"})
	away := l.submit("ana", fsm.Spec{})
	l.apply(&fsm.Assign{Experiment: away, Node: nodeB})
	if w := l.ask("GET", api.QueuePath(away, "/files"), tokenViewer, ""); w.Code != 503 || !strings.Contains(w.Body.String(), "gpu2") {
		t.Errorf("on a machine that does not answer: status %d, %s", w.Code, w.Body)
	}
}
