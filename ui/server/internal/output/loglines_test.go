package output

import (
	"bytes"
	"slices"
	"strings"
	"testing"
)

// FuzzLineLook checks that the same lines are found however the output is split into chunks.
func FuzzLineLook(f *testing.F) {
	f.Add([]byte("one\nerror: two\r\n\x1b[31mthree"), 3)
	f.Fuzz(func(t *testing.T, data []byte, cut int) {
		look := func(size int) ([]int, int) {
			l := lineLook{found: func(line []byte) bool { return sayError().Match(line) || len(line)%2 == 1 }}
			for piece := range slices.Chunk(data, size) {
				l.add(piece)
			}
			l.last()
			return l.lines, l.line
		}
		whole, n := look(max(1, len(data)))
		if pieces, m := look(max(1, cut%100)); !slices.Equal(whole, pieces) || n != m {
			t.Errorf("lines %v of %d in one piece, %v of %d in pieces", whole, n, pieces, m)
		}
	})
}

func BenchmarkFindInLogs(b *testing.B) {
	line := "\x1b[32mstep 1000\x1b[0m loss 0.12345 of the whole batch, lr 1.0e-03, grad norm 0.81\n"
	data := []byte(strings.Repeat(line, 200_000))
	want := []byte("nowhere")
	b.SetBytes(int64(len(data)))
	for b.Loop() {
		l := lineLook{found: func(line []byte) bool { return bytes.Contains(line, want) }}
		l.add(data)
	}
}
