package server

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// tree makes a directory with the files and its snapshot.
func tree(t *testing.T, files map[string]string) (api.CodeSnapshot, func(api.CodeFile) (*os.File, error)) {
	t.Helper()
	dir := t.TempDir()
	s := api.CodeSnapshot{Commit: "0123456789", Branch: "main"}
	for _, name := range keys(files) {
		sum := sha256.Sum256([]byte(files[name]))
		s.Files = append(s.Files, api.CodeFile{Path: name, Size: int64(len(files[name])), SHA256: hex.EncodeToString(sum[:])})
		if err := os.WriteFile(filepath.Join(dir, name), []byte(files[name]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return s, func(f api.CodeFile) (*os.File, error) { return os.Open(filepath.Join(dir, f.Path)) }
}

// Only what the server lacks is sent, also after a connection broke in the middle of a file.
func TestCodeIsShippedOnceAndGoesOn(t *testing.T) {
	l := newLab(t)
	large := strings.Repeat("0123456789", 200_000)
	s, open := tree(t, map[string]string{"a.py": "print(1)\n", "b.py": "print(1)\n", "empty": "", "large": large})
	c := l.client(l.serve(), tokenAna)
	breaks := atomic.Int32{}
	c.Servers[0].Http = &http.Client{Transport: breaking{c.Servers[0].Http.Transport, &breaks}}
	var reported, total int64
	sent, err := c.ShipCodeWithProgress(t.Context(), s, open, func(n, of int64) { reported, total = n, of })
	if err != nil || sent.Digest != "code1" {
		t.Fatalf("%+v, %v", sent, err)
	}
	if reported != sent.Bytes || total != sent.Bytes {
		t.Errorf("the last report was %d of %d bytes, want all %d", reported, total, sent.Bytes)
	}
	if breaks.Load() == 0 || string(l.uploads[s.Files[3].SHA256]) != large {
		t.Errorf("after %d breaks the large file has %d bytes", breaks.Load(), len(l.uploads[s.Files[3].SHA256]))
	}
	s.Files = s.Files[:3]
	if sent, err = c.ShipCode(t.Context(), s, open); err != nil || sent.Bytes != 0 || sent.Digest != "code2" {
		t.Errorf("the second time: %+v, %v", sent, err)
	}
	if got, err := client.Get[api.CodeSnapshot](t.Context(), c, "/api/code/code2", nil); err != nil || got.Commit != s.Commit || len(got.Files) != 3 {
		t.Errorf("%+v, %v", got, err)
	}
}

// breaking ends the first upload after a megabyte.
type breaking struct {
	http.RoundTripper
	count *atomic.Int32
}

func (b breaking) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path == api.CodeFilesPath && b.count.Add(1) == 1 {
		r = r.Clone(r.Context())
		r.Body = struct {
			io.Reader
			io.Closer
		}{io.MultiReader(io.LimitReader(r.Body, 1<<20), broken{}), r.Body}
	}
	return b.RoundTripper.RoundTrip(r)
}

type broken struct{}

func (broken) Read([]byte) (int, error) { return 0, io.ErrUnexpectedEOF }

// S22: an upload that wants more than to bring content is refused at the first offence.
func TestHostileCodeIsRefused(t *testing.T) {
	sum := sha256.Sum256([]byte("x"))
	good := api.CodeFile{Path: "a", Size: 1, SHA256: hex.EncodeToString(sum[:])}
	with := func(change func(f *api.CodeFile)) api.CodeFile { f := good; change(&f); return f }
	l := newLab(t)
	for name, files := range map[string][]api.CodeFile{
		"nothing": {}, "up": {with(func(f *api.CodeFile) { f.Path = "../a" })}, "absolute": {with(func(f *api.CodeFile) { f.Path = "/a" })},
		"no sum": {with(func(f *api.CodeFile) { f.SHA256 = "../../x" })}, "twice": {good, good}, "no size": {with(func(f *api.CodeFile) { f.Size = -1 })},
		"through a link":        {{Path: "a", Link: "/etc"}, with(func(f *api.CodeFile) { f.Path = "a/b" })},
		"through a link, later": {{Path: "a", Link: "/etc"}, with(func(f *api.CodeFile) { f.Path = "a-b" }), with(func(f *api.CodeFile) { f.Path = "a/b" })},
		"NUL":                   {with(func(f *api.CodeFile) { f.Path = "a\x00" })}, "link with content": {with(func(f *api.CodeFile) { f.Link = "b" })},
	} {
		body, _ := json.Marshal(api.CodeSnapshot{Files: files})
		if w := l.ask("POST", api.CodePath, tokenAna, string(body)); w.Code != http.StatusUnprocessableEntity {
			t.Errorf("%s: status %d, %s", name, w.Code, w.Body)
		}
	}
	huge := with(func(f *api.CodeFile) { f.Size = api.MaxCode })
	next := huge
	next.Path = "b"
	body, _ := json.Marshal(api.CodeSnapshot{Files: []api.CodeFile{huge, next}})
	if w := l.ask("POST", api.CodePath, tokenAna, string(body)); w.Code != http.StatusRequestEntityTooLarge {
		t.Errorf("2 GiB: status %d", w.Code)
	}
	for name, h := range map[string]tar.Header{
		"a path": {Name: "../x", Size: 1, Typeflag: tar.TypeReg}, "a link": {Name: good.SHA256, Linkname: "/etc/passwd", Typeflag: tar.TypeSymlink},
		"a huge file": {Name: good.SHA256, Size: api.MaxCode + 1, Typeflag: tar.TypeReg}, "an offset": {Name: good.SHA256 + "@-1", Size: 1, Typeflag: tar.TypeReg},
	} {
		var b bytes.Buffer
		w := tar.NewWriter(&b)
		if err := w.WriteHeader(&h); err != nil {
			t.Fatal(err)
		}
		b.WriteString("x")
		if w := l.ask("POST", api.CodeFilesPath, tokenAna, b.String()); w.Code != http.StatusBadRequest {
			t.Errorf("%s: status %d, %s", name, w.Code, w.Body)
		}
	}
	if len(l.uploads)+len(l.snapshots) > 0 {
		t.Error("something was kept")
	}
}

func TestExperimentWithCode(t *testing.T) {
	l := newLab(t)
	if w := l.ask("POST", "/api/queue/add", tokenAna, `{"command":["true"],"device":"cpu","code":"nothing"}`); w.Code != http.StatusNotFound {
		t.Errorf("code that nobody has: status %d, %s", w.Code, w.Body)
	}
	l.snapshots["code1"] = api.CodeSnapshot{}
	if w := l.ask("POST", "/api/queue/add", tokenAna, `{"command":["true"],"device":"cpu","code":"code1"}`); w.Code != http.StatusCreated {
		t.Fatalf("status %d, %s", w.Code, w.Body)
	}
	if d := decoded[api.Detail](t, l.ask("GET", "/api/queue/1", tokenAna, "")); d.Spec.Code != "code1" {
		t.Errorf("%+v", d.Spec)
	}
}

func TestRerunSaysFromWhichItCame(t *testing.T) {
	l := newLab(t)
	l.ask("POST", "/api/queue/add", tokenAna, `{"config":"cvlab: {command: train}\nlr: [1, 2]\ndevice: cpu\n"}`)
	w := l.ask("POST", "/api/queue/2/rerun", tokenBob, `{"set":["seed=3"]}`)
	if w.Code != http.StatusCreated {
		t.Fatalf("status %d: %s", w.Code, w.Body)
	}
	d := decoded[api.Detail](t, l.ask("GET", "/api/queue/3", tokenBob, ""))
	if d.RerunOf == nil || *d.RerunOf != 2 || d.User != "bob" || !strings.Contains(d.Config, "lr: 2") || !strings.Contains(d.Config, "seed: 3") {
		t.Errorf("%+v", d)
	}
	if w := l.ask("POST", "/api/queue/2/rerun", tokenBob, `{"set":["seed"]}`); w.Code != http.StatusBadRequest {
		t.Errorf("a setting without a value: status %d", w.Code)
	}
	if w := l.ask("POST", "/api/queue/add", tokenAna, `{"config":"cvlab: {command: train, env: {MODE: offline}}\ndevice: cpu\n"}`); w.Code != 201 {
		t.Fatalf("status %d: %s", w.Code, w.Body)
	}
	if w := l.ask("POST", "/api/queue/4/rerun", tokenBob, ""); w.Code != http.StatusCreated {
		t.Errorf("variables that everybody sees: status %d, %s", w.Code, w.Body)
	}
	secret := l.submit("ana", fsm.Spec{Command: []string{"train"}, Env: map[string]string{"WANDB_API_KEY": "hush"}})
	for _, c := range []struct {
		token, body, want string
		isWarned          bool
	}{
		{tokenAna, "", "hush", false},
		{tokenAdmin, "", "hush", false},
		{tokenBob, "", "", true},
		{tokenBob, `{"env": {"WANDB_API_KEY": "mine"}}`, "mine", false},
	} {
		w := l.ask("POST", api.QueuePath(secret, "/rerun"), c.token, c.body)
		if w.Code != http.StatusCreated || strings.Contains(w.Body.String(), "hush") {
			t.Fatalf("with somebody's secret: status %d: %s", w.Code, w.Body)
		}
		isWarned := strings.Contains(w.Body.String(), "ana's private variables WANDB_API_KEY")
		v := l.state.View()
		if got := v.Spec(v.Experiment(decoded[api.Added](t, w).Experiments[0].ID)).Env["WANDB_API_KEY"]; got != c.want || isWarned != c.isWarned {
			t.Errorf("%+v: the rerun has %q, and is warned: %v", c, got, isWarned)
		}
	}
}

func TestDiffOfTwoExperiments(t *testing.T) {
	l := newLab(t)
	sum := func(text string) string {
		s := sha256.Sum256([]byte(text))
		l.uploads[hex.EncodeToString(s[:])] = []byte(text)
		return hex.EncodeToString(s[:])
	}
	l.snapshots["one"] = api.CodeSnapshot{Commit: "aaaaaaaaaa", Files: []api.CodeFile{{Path: "gone.py", SHA256: sum("x\n"), Size: 2}, {Path: "train.py", SHA256: sum("a\nb\nc\n"), Size: 6}}}
	l.snapshots["two"] = api.CodeSnapshot{Commit: "bbbbbbbbbb", Files: []api.CodeFile{{Path: "new.bin", SHA256: sum("\x00"), Size: 1}, {Path: "train.py", SHA256: sum("a\nB\nc\nd\n"), Size: 8}}}
	a := l.submit("ana", fsm.Spec{Command: []string{"train"}, Config: "lr: 1\nsame: x\n", Code: "one"})
	b := l.submit("ana", fsm.Spec{Command: []string{"train"}, Config: "lr: 2\nsame: x\n", Code: "two"})
	l.finish(l.start(a), fsm.ClassCompleted, 0)
	l.series = map[fsm.Token][]api.MetricSeries{l.state.View().Experiment(a).Token: {{Key: "loss", Last: 0.25}}}
	d, err := l.client(l.serve(), tokenViewer).Diff(t.Context(), a, b)
	if err != nil || len(d.Code.Files) > 0 || d.Code.Same || !strings.Contains(strings.Join(d.Notes, ""), "--share-code") {
		t.Errorf("before the code is shared: %+v, %v", d, err)
	}
	l.shareCode(fsm.SharedProject)
	d, err = l.client(l.serve(), tokenViewer).Diff(t.Context(), a, b)
	if err != nil {
		t.Fatal(err)
	}
	has := func(list []api.DiffValue, key, a, b string) {
		t.Helper()
		for _, got := range list {
			if got.Key == key && got.A == a && got.B == b {
				return
			}
		}
		t.Errorf("%s: %s, %s is not among %+v", key, a, b, list)
	}
	has(d.Config, "lr", "1", "2")
	has(d.Machine, "machine", "gpu1", "")
	has(d.Results, "status", "completed", "pending")
	has(d.Results, "loss", "0.25", "")
	if len(d.Config) != 1 || len(d.Notes) > 0 || d.Code.Same || !strings.Contains(d.Code.A, "aaaaaaa") {
		t.Errorf("%+v", d)
	}
	var words []string
	for _, f := range d.Code.Files {
		words = append(words, strings.Join([]string{f.Change, f.Path, strings.Repeat("+", f.Added) + strings.Repeat("-", f.Removed)}, " "))
	}
	if got := strings.Join(words, ", "); got != "removed gone.py -, added new.bin , changed train.py ++-" {
		t.Errorf("%s\n%s", got, d.Code.Files[len(d.Code.Files)-1].Patch)
	}
	if d, err := l.client(l.serve(), tokenViewer).Diff(t.Context(), a, a); err != nil || !d.Code.Same || len(d.Config)+len(d.Machine)+len(d.Results) > 0 {
		t.Errorf("with itself: %+v, %v", d, err)
	}
}

func TestCodeInAFewWords(t *testing.T) {
	s := api.CodeSnapshot{Files: []api.CodeFile{{Size: 1500}}, Branch: "main", Changed: 1}
	if got := s.Summary(); got != "1 file, 2 KiB on main with 1 changed file" {
		t.Errorf("got %q", got)
	}
}
