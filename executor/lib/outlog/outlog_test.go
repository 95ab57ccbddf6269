package outlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

const head = 64 << 10

// numbered returns lines of 12 bytes each.
func numbered(lines int) []byte {
	var b []byte
	for i := range lines {
		b = fmt.Appendf(b, "line %06d\n", i)
	}
	return b
}

func drop(file []byte, to int64) {
	clear(file[head:to])
	copy(file[head:], Note(head, to))
}

func view(file []byte) *View { return Open(bytes.NewReader(file), int64(len(file))) }

func text(t *testing.T, v *View) string {
	t.Helper()
	all, err := io.ReadAll(io.NewSectionReader(v, 0, v.Size))
	if err != nil {
		t.Fatal(err)
	}
	return string(all)
}

func TestViewHasWholeLinesAroundTheNote(t *testing.T) {
	file := numbered(100_000)
	want := string(file[:5461*12]) + "[cvlab: to save disk space, 983040 bytes of output were dropped here, up to offset 1048576]\n" + string(file[87382*12:])
	drop(file, 1<<20)
	v := view(file)
	if err := iotest.TestReader(io.NewSectionReader(v, 0, v.Size), []byte(want)); err != nil {
		t.Errorf("%.200s", err)
	}
}

func TestIntactOutputIsUnchanged(t *testing.T) {
	quoted := numbered(10_000)
	copy(quoted[head:], bytes.TrimRight(Note(head, 100_000), "\x00")) // a job prints another job's log
	for _, file := range [][]byte{nil, numbered(10), numbered(100_000), make([]byte, 2<<20), quoted} {
		if v := view(file); v.Gap != (Gap{}) || text(t, v) != string(file) {
			t.Errorf("a file of %d bytes has the gap %+v and %d visible bytes", len(file), v.Gap, v.Size)
		}
	}
}

func TestNoteOfAnOlderSupervisor(t *testing.T) {
	file := make([]byte, 17<<20)
	copy(file[16<<20:], "\n[cvlab: the disk was full; 1048572 bytes of output were dropped here, up to offset 17825788]\n")
	copy(file[len(file)-4:], "\nend")
	if got := text(t, view(file))[16<<20:]; !strings.HasSuffix(got, "17825788]\nend") {
		t.Errorf("the output ends with %.200q", got)
	}
}

func TestReadersContinueAfterADrop(t *testing.T) {
	file := numbered(100_000)
	for _, to := range []int64{256 << 10, 1 << 20} {
		old := view(file)
		before := text(t, old)
		drop(file, to)
		now := view(file)
		after := text(t, now)
		for line, kept := range map[string]bool{"line 000100\n": true, fmt.Sprintf("line %06d\n", to/12-9): false, "line 099000\n": true} {
			offset := int64(strings.Index(before, line))
			want := "\n[cvlab: "
			if kept {
				want = line
			}
			if got := after[now.Gap.Moved(old.Gap, offset):]; !strings.HasPrefix(got, want) {
				t.Errorf("after a drop up to %d, a reader at %q continues with %.20q", to, line, got)
			}
			if _, err := old.ReadAt(make([]byte, 12), offset); errors.Is(err, ErrDropped) == kept {
				t.Errorf("after a drop up to %d, the old view of %q returns %v", to, line, err)
			}
		}
	}
}
