package results

import (
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/ui/api"
)

func TestTimestampsPrefixEachLine(t *testing.T) {
	first, second := time.Unix(1_800_000_000, 0), time.Unix(1_800_000_060, 0)
	a := first.Format(time.RFC3339) + " "
	b := second.Format(time.RFC3339) + " "
	blank := strings.Repeat(" ", len(time.Now().Format(time.RFC3339))+1)
	times := func(spans ...api.LogTime) api.LogTimes { return api.LogTimes{Recorded: true, Times: spans} }
	for _, c := range []struct {
		name       string
		pieces     []string
		responses  []api.LogTimes // then an error
		want, note string
	}{
		{"a line has the time of its first byte", []string{"one\ntw", "o\n\nthree\r\n"}, []api.LogTimes{times(api.LogTime{End: 6, At: &first}, api.LogTime{End: 99, At: &second})}, a + "one\n" + a + "two\n\n" + b + "three\r\n", ""},
		{"a progress bar", []string{"\r10%\r20%"}, []api.LogTimes{times(api.LogTime{End: 4, At: &first}), times(api.LogTime{End: 8, At: &second})}, "\r" + a + "10%\r" + b + "20%", ""},
		{"new output waits for its time", []string{"one\n"}, []api.LogTimes{times(), times(), times(api.LogTime{End: 4, At: &first})}, a + "one\n", ""},
		{"a time that was not recorded", []string{"one\ntwo\nend\n"}, []api.LogTimes{times(api.LogTime{End: 4}), {Recorded: true, Ended: true}}, blank + "one\n" + blank + "two\n" + blank + "end\n", ""},
		{"an old attempt", []string{"one\n", "two\n"}, []api.LogTimes{{}}, "one\ntwo\n", "cvlab: attempt 1 has no timestamps, because it was imported or started by an older version\n"},
		{"an error is reported once", []string{"one\n", "two\n"}, nil, blank + "one\n" + blank + "two\n", "cvlab: timestamps are unavailable: offline\n"},
	} {
		var out, notes strings.Builder
		w := &logWriter{out: &out, notes: &notes, pause: func() error { return nil }}
		w.fetch = func(int, int64) (next api.LogTimes, err error) {
			if len(c.responses) == 0 {
				return next, errors.New("offline")
			}
			next, c.responses = c.responses[0], c.responses[1:]
			return next, nil
		}
		offset := 0
		for _, piece := range c.pieces {
			w.seek(1, int64(offset))
			if _, err := io.WriteString(w, piece); err != nil {
				t.Fatal(err)
			}
			offset += len(piece)
		}
		if out.String() != c.want || notes.String() != c.note || len(c.responses) > 0 {
			t.Errorf("%s: printed %q and %q with %d responses left, want %q and %q", c.name, out.String(), notes.String(), len(c.responses), c.want, c.note)
		}
	}
}
