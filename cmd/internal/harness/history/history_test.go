package history

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// life makes the sights of one attempt, 50 ms apart.
func life(experiment uint64, attempt, pid int, from int64, n, code int) History {
	var h History
	for i := range n {
		h = append(h, Event{Experiment: experiment, Attempt: attempt, seq: i + 1, At: from + int64(i)*50e6, PID: pid, Last: i == n-1, code: code})
	}
	h[n-1].code = code
	return h
}

// TestTheChecksCanFail feeds them made-up histories.
func TestTheChecksCanFail(t *testing.T) {
	good := append(life(1, 1, 100, 0, 5, 0), life(1, 2, 101, 1e9, 4, 3)...)
	twoPids := append(life(1, 1, 100, 0, 5, 0), Event{Experiment: 1, Attempt: 1, seq: 6, At: 1e9, PID: 999})
	interleaved := append(life(1, 1, 100, 0, 5, 0), life(1, 2, 101, 100e6, 4, 0)...)
	missing := append(History{}, life(1, 1, 100, 0, 5, 0)...)
	missing = append(missing[:2], missing[3:]...)
	twice := append(life(1, 1, 100, 0, 5, 0), life(1, 1, 100, 1e9, 5, 0)...)
	three, four := 3, 4
	acked := map[string]uint64{"key1": 1, "key2": 2}
	for _, c := range []struct {
		name string
		err  error
		want string // "" means that nothing is wrong
	}{
		{"a good history", good.CheckAttempts(), ""},
		{"two processes of one attempt", twoPids.CheckAttempts(), "ran as process 100 and as 999"},
		{"two attempts at once", interleaved.CheckAttempts(), "attempt 2 of experiment 1 started 100 ms before attempt 1 was last seen"},
		{"a testimony is missing", missing.CheckAttempts(), "number 4, want 3"},
		{"an attempt ran twice", twice.CheckAttempts(), "number 1, want 6"},
		{"the right exit code", good.CheckExit(1, 2, &three), ""},
		{"a wrong exit code", good.CheckExit(1, 2, &four), "exited with 3, but 4 is recorded"},
		{"no exit code", good.CheckExit(1, 2, nil), "no exit code"},
		{"a job that never ran", good.CheckExit(7, 1, &three), "never seen to run"},
		{"a job that vanished", good[:3].CheckExit(1, 1, &three), "not seen to exit"},
		{"the whole output", good.CheckOutput(1, 2, "line 1\nline 2\nline 3\nline 4\n"), ""},
		{"a line is missing inside", good.CheckOutput(1, 2, "line 1\nline 3\nline 4\n"), "want line 2"},
		{"the last line is missing", good.CheckOutput(1, 2, "line 1\nline 2\nline 3\n"), "has 3 lines, but 4 were printed"},
		{"a line twice", good.CheckOutput(1, 2, "line 1\nline 1\nline 2\nline 3\nline 4\n"), "want line 2"},
		{"half a line", good.CheckOutput(1, 2, "line 1\nline 2\nline 3\nline"), "want line 4"},
		{"every key", CheckKeys("m1", acked, []Listed{{1, "key1"}, {2, "key2"}, {3, "key3"}}), ""},
		{"a key with two experiments", CheckKeys("m1", acked, []Listed{{1, "key1"}, {2, "key2"}, {3, "key2"}}), "on m1 key key2 belongs to experiments [2 3]"},
		{"an unacknowledged key with two experiments", CheckKeys("m1", acked, []Listed{{1, "key1"}, {2, "key2"}, {3, "key3"}, {4, "key3"}}), "[3 4]"},
		{"a lost key", CheckKeys("m2", acked, []Listed{{1, "key1"}}), "on m2 experiment 2 is lost"},
		{"another experiment", CheckKeys("m2", acked, []Listed{{1, "key1"}, {9, "key2"}}), "experiment 2 is lost"},
	} {
		if got := fmt.Sprint(c.err); c.want == "" && c.err != nil || c.want != "" && !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestAWitnessSaysTheSameInBothPlaces(t *testing.T) {
	t.Setenv("CVLAB_EXPERIMENT", "12")
	t.Setenv("CVLAB_ATTEMPT", "3")
	file := filepath.Join(t.TempDir(), "history")
	var out, errs bytes.Buffer
	if code := Witness([]string{file, "0.12", "5"}, &out, &errs); code != 5 || errs.Len() > 0 {
		t.Fatalf("code %d, %s", code, errs.String())
	}
	h, err := (&Reader{File: file}).Read()
	if err != nil || len(h) < 2 || h[0].Experiment != 12 || h[0].Attempt != 3 || h[0].PID != os.Getpid() {
		t.Fatalf("got %+v, %v", h, err)
	}
	five := 5
	for _, err := range []error{h.CheckAttempts(), h.CheckExit(12, 3, &five), h.CheckOutput(12, 3, out.String())} {
		if err != nil {
			t.Error(err)
		}
	}
	// One that is told to stop does so with its first line.
	if err := os.WriteFile(file+".stop", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	out.Reset()
	if code := Witness([]string{file, "600", "0"}, &out, &errs); code != 0 || out.String() != "line 1\n" {
		t.Errorf("code %d, printed %q", code, out.String())
	}
	for _, args := range [][]string{nil, {file, "soon", "0"}, {file, "1", "x"}} {
		if code := Witness(args, &out, &errs); code != 2 {
			t.Errorf("witness %v: code %d", args, code)
		}
	}
}

func FuzzParseEvent(f *testing.F) {
	f.Add("1 1 1 123456 77 -\n")
	f.Add("1 1 2 123456 77 3\n")
	f.Add("1 1\n")
	f.Fuzz(func(t *testing.T, line string) {
		s, err := parseEvent(line)
		if err != nil {
			return
		}
		word := "-"
		if s.Last {
			word = fmt.Sprint(s.code)
		}
		again, err := parseEvent(fmt.Sprintf("%d %d %d %d %d %s", s.Experiment, s.Attempt, s.seq, s.At, s.PID, word))
		if err != nil || again != s {
			t.Errorf("%q: %+v, then %+v, %v", line, s, again, err)
		}
	})
}

func TestALedgerReadsOnlyWholeLinesAndEachOnce(t *testing.T) {
	file := filepath.Join(t.TempDir(), "history")
	l := Reader{File: file}
	if h, err := l.Read(); err != nil || len(h) != 0 {
		t.Fatalf("before the first line: %v, %v", h, err)
	}
	f, err := os.Create(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for _, step := range []struct {
		text string
		want int
	}{{"1 1 1 1000000000 7 -\n1 1 2 10500", 1}, {"00000 7 -\n", 2}, {"1 1 3 4000000000 7 0\n2 1 1 5000000000 8 -\n", 4}, {"", 4}} {
		if _, err := f.WriteString(step.text); err != nil {
			t.Fatal(err)
		}
		if h, err := l.Read(); err != nil || len(h) != step.want {
			t.Fatalf("after %q: %v, %v", step.text, h, err)
		}
	}
	h, _ := l.Read()
	if gap := h.Of(1, 1).LongestGap(); gap != 2950*time.Millisecond {
		t.Errorf("the longest gap is %v", gap)
	}
	if got := h.Newest(1); got.seq != 3 || got.code != 0 || !got.Last {
		t.Errorf("the newest is %+v", got)
	}
	if late := h.Since(2e9); len(late) != 2 || len(h.Since(5e9)) != 0 {
		t.Errorf("late are %+v", late)
	}
}
