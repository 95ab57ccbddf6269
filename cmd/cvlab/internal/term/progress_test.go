package term

import (
	"io"
	"strconv"
	"strings"
	"testing"
	"time"
)

// fakeProgress returns a Progress and a function that advances its clock, shows the tasks and
// returns the new output.
func fakeProgress(terminal bool, width int) (*Progress, func(time.Duration, ...Task) string) {
	var out strings.Builder
	p := NewProgress(&out)
	now := p.next.Add(-progressDelay)
	p.terminal = terminal
	p.width = func() int { return width }
	p.now = func() time.Time { return now }
	return p, func(d time.Duration, tasks ...Task) string {
		now = now.Add(d)
		p.Update(tasks...)
		defer out.Reset()
		return out.String()
	}
}

func TestProgressPlainLines(t *testing.T) {
	_, after := fakeProgress(false, 0)
	copying := Task{Label: "gpu2", Done: 1023, Total: 1024, Left: 90 * time.Second}
	waiting := Task{Label: "gpu3\x1b", Note: "waiting"}
	scanning := Task{Label: "gpu2", Done: 2048, Note: "3 files"}
	for i, step := range []struct {
		after time.Duration
		tasks []Task
		want  string
	}{
		{0, []Task{copying}, ""},
		{time.Second, []Task{copying, waiting}, "gpu2: 99%, 1023 B of 1.0 KiB, 1m30s left\ngpu3\ufffd: waiting\n"},
		{time.Second, []Task{scanning, waiting}, ""},
		{logEvery, []Task{scanning, waiting}, "gpu2: 2.0 KiB, 3 files\n"},
	} {
		if got := after(step.after, step.tasks...); got != step.want {
			t.Errorf("step %d printed %q, want %q", i, got, step.want)
		}
	}
}

func TestProgressOnTerminal(t *testing.T) {
	p, after := fakeProgress(true, 24)
	got := after(time.Second, Task{Label: "서버", Done: 5, Total: 10}, Task{Label: "a", Note: "waiting"})
	if want := "서버  █████░░░░░ 50%…\na     waiting\n"; got != want {
		t.Errorf("first frame = %q, want %q", got, want)
	}
	var many []Task
	for i := range maxBars + 3 {
		many = append(many, Task{Label: strconv.Itoa(i)})
	}
	got = after(time.Second, many...)
	if !strings.HasPrefix(got, "\r\x1b[2A\x1b[J") || !strings.HasSuffix(got, "and 3 more\n") {
		t.Errorf("second frame = %q, want it to erase two rows and count the omitted tasks", got)
	}
	p.Clear()
	p.Clear()
	if got, want := after(0), "\r\x1b[17A\x1b[J"; got != want {
		t.Errorf("Clear printed %q, want %q", got, want)
	}
}

func TestTransfer(t *testing.T) {
	t.Setenv("TERM", "xterm")
	screen := &Buffer{Width: 80}
	pipe := &strings.Builder{}
	for _, w := range []io.Writer{screen, pipe} {
		bar := NewTransfer(w, "Downloading", 1024)
		bar.bar.now = func() time.Time { return bar.started }
		bar.bar.next = bar.started.Add(progressDelay)
		bar.Expect(3072)
		bar.Skip(1024)
		bar.bar.now = func() time.Time { return bar.started.Add(2 * time.Second) }
		if _, err := bar.Write(make([]byte, 1024)); err != nil {
			t.Fatal(err)
		}
		bar.Clear()
		bar.bar.now = func() time.Time { return bar.started.Add(time.Minute) }
		bar.Set(4096, 4096)
	}
	want := "Downloading  █████░░░░░ 50%, 2.0 KiB of 4.0 KiB, 4s left, 512 B/s\n\r\x1b[1A\x1b[J"
	if got := screen.String(); got != want {
		t.Errorf("the terminal got %q, want %q", got, want)
	}
	if pipe.Len() > 0 {
		t.Errorf("a pipe got %q, want nothing", pipe)
	}
}
