package rundir

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/outlog"
)

// gapFormat is the part of a truncated output's version that describes its gap. It precedes the
// dot, because an output with another gap is not a continuation of the earlier one.
const gapFormat = "~%x-%x-%x."

// outputReader returns a Reader for an open output file that omits its dropped middle. Copies are
// made through it too, so they have the same offsets.
func outputReader(f *os.File, id Stamp) *runs.Reader {
	view := outlog.Open(f, id.size)
	r := &runs.Reader{File: describe(runs.Output, id), Version: id.version(), Content: Section{io.NewSectionReader(outputView{view}, 0, view.Size), f}}
	if g := view.Gap; g != (outlog.Gap{}) {
		r.Size = view.Size
		r.Version = strings.Replace(r.Version, ".", fmt.Sprintf(gapFormat, g.At, g.Resume, g.To), 1)
	}
	return r
}

// GapOf returns the gap in a file's version, or zero.
func GapOf(version string) outlog.Gap {
	var g outlog.Gap
	if i := strings.IndexByte(version, '~'); i >= 0 {
		if _, err := fmt.Sscanf(version[i:], gapFormat, &g.At, &g.Resume, &g.To); err == nil {
			return g
		}
	}
	return outlog.Gap{}
}

// outputView reports a truncation during a read as runs.ErrChanged.
type outputView struct{ *outlog.View }

// ReadAt implements io.ReaderAt.
func (v outputView) ReadAt(p []byte, offset int64) (int, error) {
	n, err := v.View.ReadAt(p, offset)
	if errors.Is(err, outlog.ErrDropped) {
		err = runs.ErrChanged
	}
	return n, err
}

// VisibleSize returns the size of a file of a local run as readers see it.
func (rf *Files) VisibleSize(run runs.Ref, name string, id Stamp) int64 {
	if name != runs.Output {
		return id.size
	}
	out, err := rf.Open(run, name)
	if err != nil {
		return id.size
	}
	defer out.Close()
	return out.Size
}
