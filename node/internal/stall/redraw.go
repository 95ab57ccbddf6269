package stall

import (
	"bytes"
	"hash/fnv"
	"os"
	"regexp"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/outlog"
)

// redraw describes a last line of output that the program overwrites, as a spinner or a progress
// bar does. It is zero for any other output.
type redraw struct {
	// Start is the offset of the line, or 0 if it is longer than redrawWindow.
	Start int64 `json:"start,omitempty"`
	// Text is a hash of the words and numbers that it shows.
	Text uint64 `json:"text,omitempty"`
}

const redrawWindow = 64 << 10

var (
	// clock matches times, which change without progress.
	clock = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\d+(?::\d\d)+`) })
	// content matches words, numbers and the filled part of a bar.
	content = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`[\pL\pN#=█]+`) })
)

// repeats reports whether r shows the same line with the same content as an earlier sample.
func (r redraw) repeats(old redraw) bool {
	return r.Text != 0 && r.Text == old.Text && r.Start <= old.Start
}

// readRedraw inspects the end of an output of the given size.
func readRedraw(name string, size int64) (r redraw) {
	f, err := os.OpenFile(name, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return r
	}
	defer f.Close()
	line := make([]byte, min(size, redrawWindow))
	if _, err := f.ReadAt(line, size-int64(len(line))); err != nil {
		return r
	}
	if i := bytes.LastIndexByte(line, '\n'); i >= 0 {
		line = line[i+1:]
		r.Start = size - int64(len(line))
	}
	if !bytes.ContainsAny(line, "\r\b") {
		return redraw{}
	}
	h := fnv.New64a()
	for _, frame := range slices.Backward(bytes.FieldsFunc(line, func(c rune) bool { return c == '\r' || c == '\b' })) {
		frame = bytes.TrimSpace(clock().ReplaceAll(outlog.WithoutEscapes(frame), nil))
		if len(frame) > 0 {
			_, _ = h.Write(bytes.Join(content().FindAll(frame, -1), []byte(" "))) // a hash does not fail
			break
		}
	}
	r.Text = h.Sum64()
	return r
}
