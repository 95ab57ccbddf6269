package outlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// recording is an output with its Recorder.
type recording struct {
	*Recorder
	t *testing.T
}

func newRecording(t *testing.T) recording {
	dir := t.TempDir()
	create := func(name string) *os.File {
		f, err := os.Create(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = f.Close() })
		return f
	}
	return recording{NewRecorder(create("output"), create("times")), t}
}

func (r recording) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// set replaces the output as if it had been written at a Unix time.
func (r recording) set(data []byte, second int64) {
	r.t.Helper()
	r.must(os.WriteFile(r.output.Name(), data, 0o600))
	r.must(os.Chtimes(r.output.Name(), time.Time{}, time.Unix(second, 0)))
}

// want checks the marks from an offset on, written as END@SECOND.
func (r recording) want(from int64, limit int, want string) {
	r.t.Helper()
	data, err := os.ReadFile(r.times.Name())
	r.must(err)
	marks, err := ReadTimes(bytes.NewReader(data), int64(len(data)), Gap{}, from, limit)
	r.must(err)
	var got []string
	for _, m := range marks {
		got = append(got, fmt.Sprintf("%d@%d", m.End, max(0, m.At.Unix())))
	}
	if strings.Join(got, " ") != want {
		r.t.Errorf("from %d: %v, want %s", from, got, want)
	}
}

func TestRecorderMarksGrowth(t *testing.T) {
	r := newRecording(t)
	r.want(0, 10, "")
	for i, lines := range []int{1, 1, 3} {
		r.set(numbered(lines), int64(100+i))
		r.must(r.Sample())
	}
	r.set(numbered(4), 200)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	r.must(r.Run(ctx)) // records the last words
	r.want(0, 10, "12@100 36@102 48@200")
	r.want(11, 1, "12@100")
	r.want(12, 10, "36@102 48@200")
	r.want(48, 10, "")

	r.set([]byte("anew\n"), 300)
	r.must(r.Sample())
	r.want(0, 10, "5@300")
}

func TestOutputOfAFailedSampleHasNoTime(t *testing.T) {
	r := newRecording(t)
	writable := r.times
	readOnly, err := os.Open(writable.Name())
	r.must(err)
	r.times = readOnly
	r.set(numbered(1), 100)
	if r.Sample() == nil {
		t.Fatal("the failed write was not reported")
	}
	r.must(readOnly.Close())
	r.times = writable
	for lines := 2; lines <= 3; lines++ {
		r.set(numbered(lines), 500)
		r.must(r.Sample())
	}
	r.want(0, 10, "24@0 36@500")
}

// A copy does not know the gap of its output, so the times file provides it.
func TestTimesFollowTheGap(t *testing.T) {
	r := newRecording(t)
	for i, lines := range []int{1, 50_000, 60_000, 99_999, 100_000} {
		r.set(numbered(lines), int64(100+i))
		r.must(r.Sample())
	}
	file := numbered(100_000)
	drop(file, 1<<20)
	r.set(file, 900)
	r.must(r.Sample())
	v := view(file)
	r.want(0, 10, fmt.Sprintf("12@100 %d@101 %d@103 %d@104", v.Gap.Resume, v.Size-12, v.Size))
}

func TestDamagedTimes(t *testing.T) {
	for _, data := range []string{"", "cvtimes1", strings.Repeat("x", 100)} {
		if _, err := ReadTimes(strings.NewReader(data), int64(len(data)), Gap{}, 0, 10); !errors.Is(err, ErrNoTimes) {
			t.Errorf("%q: %v", data, err)
		}
	}
	// The first mark has an impossible time, and the second is cut off.
	data := appendNumbers(TimesHeader(Gap{}), 7, 1<<62, 9)
	if marks, err := ReadTimes(bytes.NewReader(data), int64(len(data)), Gap{}, 0, 10); err != nil || len(marks) != 1 || marks[0] != (Mark{End: 7}) {
		t.Errorf("got %v, %v", marks, err)
	}
}
