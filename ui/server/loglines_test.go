package server

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// A page shows line N by the counts of the blocks before it; they must agree with the text at every boundary.
func TestLogLines(t *testing.T) {
	l := newLab(t)
	id := l.submit("ana", fsm.Spec{Project: "cats"})
	lines := func(query string) api.LogLines {
		t.Helper()
		w := l.ask("GET", "/api/queue/1/logs/lines"+query, tokenViewer, "")
		if w.Code != http.StatusOK {
			t.Fatalf("%q: status %d: %s", query, w.Code, w.Body)
		}
		return decoded[api.LogLines](t, w)
	}
	if got := lines(""); got.Attempt != 0 || got.Size != 0 || len(got.Lines) != 0 {
		t.Errorf("before the first attempt: %+v", got)
	}
	token := l.start(id)
	if got := lines(""); got.Attempt != 1 || got.Size != 0 || got.Ended {
		t.Errorf("before the first byte: %+v", got)
	}
	var b strings.Builder
	for i := range 200_000 {
		fmt.Fprintf(&b, "step %d loss %f\n", i, 1/float64(i+1))
	}
	text := b.String() + "unfinished"
	l.write(token, text)
	got := lines("")
	if got.Next != int64(len(text)) || got.Size != got.Next || len(got.Lines) != (len(text)+api.LogBlock-1)/api.LogBlock {
		t.Fatalf("%d blocks up to %d of %d, want all %d bytes", len(got.Lines), got.Next, got.Size, len(text))
	}
	for i, n := range got.Lines {
		if want := strings.Count(text[i*api.LogBlock:min((i+1)*api.LogBlock, len(text))], "\n"); n != want {
			t.Fatalf("block %d has %d lines, want %d", i, n, want)
		}
	}
	if tail := lines(fmt.Sprint("?from=", 3*api.LogBlock)); !slices.Equal(tail.Lines, got.Lines[3:]) {
		t.Errorf("from block 3: %v, want %v", tail.Lines, got.Lines[3:])
	}
	if w := l.ask("GET", "/api/queue/1/logs/lines?from=7", tokenViewer, ""); w.Code != http.StatusBadRequest {
		t.Errorf("from within a block: status %d, want 400", w.Code)
	}
	if w := l.ask("GET", "/api/queue/1/logs?from=5&max=10", tokenViewer, ""); w.Body.String() != text[5:15] {
		t.Errorf("10 bytes from 5: %q, want %q", w.Body, text[5:15])
	}
}

// Found is what people see: not what colours cut in two, nor what a progress bar said before.
func TestFindInLogs(t *testing.T) {
	l := newLab(t)
	id := l.submit("ana", fsm.Spec{Project: "cats"})
	l.write(l.start(id), strings.Join([]string{
		"begin", "val_acc \x1b[32m0.9\x1b[0m1", "\r 1% slow\r 2% fast", "\r99%\r\r\n한국어 ERROR is a word", strings.Repeat("x", 5<<20) + "far",
		"Traceback (most recent call last):", "torch.OutOfMemoryError: CUDA out of memory.", "last",
	}, "\n"))
	for _, c := range []struct {
		text string
		want []int
	}{
		{"BEGIN", []int{0}}, {"acc 0.91", []int{1}}, {"slow", nil}, {"fast", []int{2}}, {"99%", []int{3}}, {"한국", []int{4}}, {"far", []int{5}},
		{"last", []int{6, 8}}, {"nothing", nil},
	} {
		w := l.ask("GET", "/api/queue/1/logs/find?text="+url.QueryEscape(c.text), tokenViewer, "")
		if got := decoded[api.LogFound](t, w); !slices.Equal(got.Lines, c.want) || got.Count != len(c.want) || got.Newlines != 8 || got.Next != got.Size {
			t.Errorf("%q: %+v, want lines %v", c.text, got, c.want)
		}
	}
	if got := decoded[api.LogFound](t, l.ask("GET", "/api/queue/1/logs/find?errors=1", tokenViewer, "")); len(got.Lines) == 0 || got.Lines[0] != 6 {
		t.Errorf("the first error: %+v, want line 6", got)
	}
	for _, query := range []string{"", "?text=a&errors=1", "?text=" + strings.Repeat("a", 500)} {
		if w := l.ask("GET", "/api/queue/1/logs/find"+query, tokenViewer, ""); w.Code != http.StatusBadRequest {
			t.Errorf("%.20q: status %d, want 400", query, w.Code)
		}
	}
}
