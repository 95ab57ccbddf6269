package history

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// told is one call of a made-up history; times in milliseconds.
type told struct {
	op           string
	called, back int
	r            Response
}

// TestAHistoryThatCannotBeIsRefusedAndDrawn is G5's own trial: what a correct cluster may answer is accepted, and each lie is
// refused.
func TestAHistoryThatCannotBeIsRefusedAndDrawn(t *testing.T) {
	saw := func(id uint64, attempt int, s Stage, cancelled bool) Response {
		return Response{State: State{ID: id, Attempt: attempt, Stage: s, Cancelled: cancelled}}
	}
	one, unknown, missing := saw(7, 0, waiting, false), Response{Unknown: true}, Response{Missing: true}
	for _, c := range []struct {
		name  string
		calls []told
		lie   bool
	}{
		{"submitted and read", []told{{OpSubmit, 0, 10, one}, {OpGet, 20, 30, one}}, false},
		{"read before and after", []told{{OpGet, 0, 5, missing}, {OpSubmit, 10, 20, one}, {OpGet, 30, 40, one}}, false},
		{"lost", []told{{OpSubmit, 0, 10, one}, {OpGet, 20, 30, missing}}, true},
		{"a read while it is submitted may see nothing", []told{{OpSubmit, 0, 50, one}, {OpGet, 20, 30, missing}}, false},
		{"two numbers", []told{{OpSubmit, 0, 10, one}, {OpSubmit, 20, 30, saw(8, 0, waiting, false)}}, true},
		{"the same number again", []told{{OpSubmit, 0, 10, one}, {OpSubmit, 20, 30, one}}, false},
		{"an unknown outcome happens late", []told{{OpSubmit, 0, 10, unknown}, {OpGet, 20, 30, missing}, {OpSubmit, 40, 50, one}}, false},
		{"an unknown outcome is seen", []told{{OpSubmit, 0, 10, unknown}, {OpGet, 20, 30, one}}, false},
		{"out of nothing", []told{{OpGet, 20, 30, one}}, true},
		{"it goes forward", []told{{OpSubmit, 0, 10, one}, {OpGet, 20, 30, saw(7, 1, running, false)}, {OpGet, 40, 50, saw(7, 2, waiting, false)}, {OpGet, 60, 70, saw(7, 2, ended, false)}}, false},
		{"it goes back", []told{{OpSubmit, 0, 10, one}, {OpGet, 20, 30, saw(7, 1, running, false)}, {OpGet, 40, 50, one}}, true},
		{"an earlier attempt", []told{{OpSubmit, 0, 10, one}, {OpGet, 20, 30, saw(7, 2, running, false)}, {OpGet, 40, 50, saw(7, 1, running, false)}}, true},
		{"after its end", []told{{OpSubmit, 0, 10, one}, {OpGet, 20, 30, saw(7, 1, ended, false)}, {OpGet, 40, 50, saw(7, 2, running, false)}}, true},
		{"cancelled", []told{{OpSubmit, 0, 10, one}, {OpCancel, 20, 30, Response{}}, {OpGet, 40, 50, saw(7, 0, ended, true)}}, false},
		{"a cancel is lost", []told{{OpSubmit, 0, 10, one}, {OpCancel, 20, 30, Response{}}, {OpGet, 40, 50, one}}, true},
		{"nobody cancelled", []told{{OpSubmit, 0, 10, one}, {OpGet, 40, 50, saw(7, 0, ended, true)}}, true},
		{"an unknown cancel is seen late", []told{{OpSubmit, 0, 10, one}, {OpCancel, 20, 30, unknown}, {OpGet, 40, 50, one}, {OpGet, 60, 70, saw(7, 0, ended, true)}}, false},
		{"a cancel is undone", []told{{OpSubmit, 0, 10, one}, {OpCancel, 20, 30, unknown}, {OpGet, 40, 50, saw(7, 0, waiting, true)}, {OpGet, 60, 70, one}}, true},
		{"a cancel that came too late", []told{{OpSubmit, 0, 10, one}, {OpCancel, 20, 30, Response{AlreadyEnded: true}}, {OpGet, 40, 50, saw(7, 0, ended, false)}}, false},
		{"a cancel that came too late for what waits", []told{{OpSubmit, 0, 10, one}, {OpCancel, 20, 30, Response{AlreadyEnded: true}}, {OpGet, 40, 50, one}}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			var o Operations
			o.began = time.Now().Add(-time.Minute)
			for i, call := range c.calls {
				o.Record(i, Request{call.op, "key"}, o.began.Add(time.Duration(call.called)*time.Millisecond), call.r)
				if !call.r.Unknown {
					o.all[i].Return = int64(call.back) * 1e6
				}
			}
			// Another key does not matter.
			o.Record(99, Request{OpGet, "other"}, o.began, missing)
			picture := filepath.Join(t.TempDir(), "linear.html")
			err := o.Check(picture)
			if c.lie != (err != nil) {
				t.Fatalf("got %v", err)
			}
			text, _ := os.ReadFile(picture)
			if c.lie && (!strings.Contains(err.Error(), "G5") || !strings.Contains(string(text), "<html")) {
				t.Errorf("%v, %d bytes are drawn", err, len(text))
			}
		})
	}
}
