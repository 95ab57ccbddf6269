package server

import (
	"archive/zip"
	"bytes"
	"context"
	"fmt"
	"image"
	"image/png"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// labWithMedia returns a lab with ana's experiment 1, which has a secret in its config and has
// written the given files.
func labWithMedia(t *testing.T, files map[string]string) *lab {
	l := newLab(t)
	l.want(201, "POST", "/api/queue/add", tokenAna, `{"project": "cats", "config": "api_key: `+canary(1)+`\ncvlab: {command: python train.py}\n"}`)
	dir := fstest.MapFS{}
	for name, text := range files {
		dir[name] = &fstest.MapFile{Data: []byte(text)}
	}
	l.files = map[fsm.Token]fstest.MapFS{l.start(1): dir}
	return l
}

func TestMediaOfARun(t *testing.T) {
	var picture bytes.Buffer
	if err := png.Encode(&picture, image.NewGray(image.Rect(0, 0, 600, 300))); err != nil {
		t.Fatal(err)
	}
	files := map[string]string{"결과 #1%/a.png": picture.String(), "clip.mp4": "0123456789", "plot.svg": "<svg/>", "best.pt": "x", "p.csv": "label,pred\na,a\nb,a\n"}
	for i := range 12_000 { // more than one page of the file listing
		files[fmt.Sprintf("vis/epoch%d/img_%d.jpg", i/400, i%400)] = "x"
	}
	l := labWithMedia(t, files)
	var all api.Media
	within(t, "the listing ends", func() bool {
		all = decoded[api.Media](t, l.want(200, "GET", "/api/queue/1/media", tokenBob, ""))
		return !all.Listing
	})
	if s := all.Series[0]; len(all.Series) != 5 || s.Files != 12_000 || len(s.Steps) != 30 || s.SampleCount != 400 || s.Newest.Path != "vis/epoch29/img_0.jpg" {
		t.Fatalf("%d series, the first with %d files, newest %+v", len(all.Series), s.Files, s.Newest)
	}
	for query, want := range map[string]string{"step=3&offset=10": "400 vis/epoch3/img_10.jpg", "sample=img_7&offset=29": "30 vis/epoch29/img_7.jpg"} {
		got := decoded[api.MediaFiles](t, l.want(200, "GET", "/api/queue/1/media/files?limit=1&series="+all.Series[0].ID+"&"+query, tokenBob, ""))
		if fmt.Sprint(got.Total, " ", got.Files[0].Path) != want {
			t.Errorf("%s: %+v, want %s", query, got, want)
		}
	}

	view := (&url.URL{Path: "/api/queue/1/view/결과 #1%/a.png"}).EscapedPath() + "?size=100"
	w := l.want(200, "GET", view, tokenBob, "")
	if c, _, err := image.DecodeConfig(w.Body); err != nil || c.Width != 100 || c.Height != 50 {
		t.Errorf("the thumbnail is %d × %d: %v", c.Width, c.Height, err)
	}
	if again := l.ask("GET", view, tokenBob, "", "If-None-Match: "+w.Header().Get("ETag")); again.Code != 304 {
		t.Errorf("an unchanged thumbnail has status %d", again.Code)
	}
	if w := l.ask("GET", "/api/queue/1/view/clip.mp4", tokenBob, "", "Range: bytes=2-4"); w.Code != 206 || w.Body.String() != "234" || w.Header().Get("Content-Type") != "video/mp4" {
		t.Errorf("a part of a video: %d %q %v", w.Code, w.Body, w.Header())
	}
	if policy := l.want(200, "GET", "/api/queue/1/view/plot.svg", tokenBob, "").Header().Get("Content-Security-Policy"); !strings.HasPrefix(policy, "sandbox; default-src 'none'") {
		t.Errorf("an SVG file has the policy %s", policy)
	}
	l.want(415, "GET", "/api/queue/1/view/best.pt", tokenBob, "")
	if m := decoded[api.Table](t, l.want(200, "GET", "/api/queue/1/table/p.csv", tokenBob, "")).Confusion; m == nil || *m.Accuracy != 0.5 {
		t.Errorf("the confusion matrix is %+v", m)
	}
}

func TestViewsHideWhatDownloadsHide(t *testing.T) {
	text := "key,value\napi_key," + canary(1) + "\n"
	l := labWithMedia(t, map[string]string{"a.csv": text, "a.svg": text, "a.html": text, ".env": "TOKEN=x"})
	for token, shown := range map[string]bool{tokenAna: true, tokenBob: false} {
		page := decoded[api.Sandbox](t, l.want(200, "GET", "/api/queue/1/sandbox/a.html", token, "")).URL
		for _, path := range []string{"/api/queue/1/table/a.csv", "/api/queue/1/view/a.svg?size=100", "/api/queue/1/view/a.html", "/api/queue/1/zip", page} {
			if got := strings.Contains(l.want(200, "GET", path, token, "").Body.String(), canary(1)); got != shown {
				t.Errorf("%s shows the secret to %s: %v", path, token, got)
			}
		}
		data := l.want(200, "GET", "/api/queue/1/zip", token, "").Body.Bytes()
		archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
		if err != nil {
			t.Fatal(err)
		}
		if csv, err := fs.ReadFile(archive, "experiment-1/a.csv"); err != nil || len(csv) != len(text) {
			t.Errorf("the archive has %q: %v", csv, err)
		}
		if _, err := fs.Stat(archive, "experiment-1/.env"); (err == nil) != shown {
			t.Errorf("the archive of %s has .env: %v", token, err)
		}
	}
	l.want(200, "PATCH", "/api/readers", tokenAna, `{"project": "cats", "private": true}`)
	for _, path := range []string{"media", "media/files?series=table::.", "table/a.csv", "view/a.svg", "sandbox/a.html", "zip"} {
		l.want(403, "GET", "/api/queue/1/"+path, tokenBob, "")
	}
	l.want(403, "GET", "/api/media?id=1", tokenBob, "")
}

// losingRuns simulates a machine that goes offline when the file b is opened.
type losingRuns struct{ runsOf }

func (f losingRuns) Open(ctx context.Context, run runs.Ref, path string) (*runs.Reader, error) {
	if path == "b" {
		return nil, io.ErrClosedPipe
	}
	return f.runsOf.Open(ctx, run, path)
}

func TestAnArchiveThatBreaksOffIsAFailedDownload(t *testing.T) {
	l := labWithMedia(t, map[string]string{"a": strings.Repeat("a", 200_000), "b": "b"})
	l.restart(func(o *Options) { o.Runs = losingRuns{runsOf{l}} })
	r, err := http.NewRequestWithContext(t.Context(), "GET", l.serve()+"/api/queue/1/zip", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+tokenAna)
	answer, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = answer.Body.Close() }()
	if n, err := io.Copy(io.Discard, answer.Body); err == nil {
		t.Errorf("%d bytes came as if they were all", n)
	}
}

func TestATicketOpensOneRunForOneViewer(t *testing.T) {
	l := labWithMedia(t, map[string]string{"web/index.html": "<p>가</p>", "web/a.png": "x", "kaggle.json": "{}", "best.pt": "x"})
	ticketOf := func(token string) string {
		return strings.TrimSuffix(decoded[api.Sandbox](t, l.want(200, "GET", "/api/queue/1/sandbox/web/index.html", token, "")).URL, "web/index.html")
	}
	ana, bob := ticketOf(tokenAna), ticketOf(tokenBob)
	h := l.want(200, "GET", bob+"web/index.html", "", "").Header()
	if policy := h.Get("Content-Security-Policy"); !strings.HasPrefix(policy, "sandbox allow-scripts;") || h.Get("Content-Type") != "text/html; charset=utf-8" {
		t.Errorf("a page has the header %v", h)
	}
	l.want(200, "GET", bob+"web/a.png", "", "")
	l.want(415, "GET", ana+"kaggle.json", "", "")
	l.want(415, "GET", ana+"best.pt", "", "")
	body, _, _ := strings.Cut(ana, ".")
	_, signature, _ := strings.Cut(bob, ".")
	l.want(403, "GET", body+"."+signature+"web/a.png", "", "")
	if w := l.ask("GET", bob+"web/index.html", "", "", "Sec-Fetch-Dest: document"); w.Code != 403 {
		t.Errorf("outside a frame: status %d", w.Code)
	}
	elsewhere := httptest.NewRequest("GET", "http://localhost"+bob+"web/a.png", nil)
	w := httptest.NewRecorder()
	elsewhere.RemoteAddr = "192.0.2.77:1234"
	if l.srv.Handler().ServeHTTP(w, elsewhere); w.Code != 403 {
		t.Errorf("from another address: status %d", w.Code)
	}
	if strings.Contains(l.logged(), strings.TrimSuffix(signature, "/")) {
		t.Error("the log has a ticket")
	}
	l.want(200, "PATCH", "/api/readers", tokenAna, `{"project": "cats", "private": true}`)
	l.want(403, "GET", bob+"web/a.png", "", "")
	l.want(200, "GET", ana+"web/a.png", "", "")
	l.want(200, "DELETE", "/api/tokens/id-ana", tokenAdmin, "")
	l.want(403, "GET", ana+"web/a.png", "", "")
}

func TestLinesOfAKind(t *testing.T) {
	l := labWithMedia(t, nil)
	l.write(l.state.View().Experiment(1).Token, "100 epochs\nEpoch 1/9: 5%\rEpoch 1/9: 100%\nepoch 1 loss 0.3\na.py:3: UserWarning: slow\nsaved epoch_001.pt\n{'epoch': 2.0}\nValueError: no\n")
	for kind, want := range map[string][]int{"epochs": {1, 5, 1, 2}, "warnings": {3, 6}, "errors": {6}} {
		got := decoded[api.LogFound](t, l.want(200, "GET", "/api/queue/1/logs/find?only="+kind, tokenBob, ""))
		if !slices.Equal(append(got.Lines, got.Epochs...), want) {
			t.Errorf("%s: %+v, want the lines and epochs %v", kind, got, want)
		}
	}
	l.want(400, "GET", "/api/queue/1/logs/find?only=all", tokenBob, "")
}

func TestTrainingLogsAreNotMedia(t *testing.T) {
	l := labWithMedia(t, map[string]string{
		"metrics.csv": "step,loss\n1,2\n", "yolo/results.csv": "   epoch;  \"loss\"\r\n1;2\r\n",
		"eval/class_metrics.csv": "class,ap\ncat,0.5\n", "val/preds.csv": "epoch,label,pred\n1,a,b\n",
	})
	var all api.Media
	within(t, "the listing ends", func() bool {
		all = decoded[api.Media](t, l.want(200, "GET", "/api/queue/1/media", tokenBob, ""))
		return !all.Listing
	})
	got := map[string]bool{}
	for _, s := range all.Series {
		got[s.Newest.Path] = true
	}
	if len(got) != 2 || !got["eval/class_metrics.csv"] || !got["val/preds.csv"] {
		t.Errorf("the media are %v", got)
	}
}
