package output

import (
	"context"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/fsm"
)

// lineWindow is the number of bytes that are read to find the start of a line.
const lineWindow = 16 << 10

// LineOf returns the line of the output that a result came from, as the caller may read it. It
// returns "" if the output is denied, deleted or unreachable, since the result is valid without it.
func (s *Logs) LineOf(ctx context.Context, v fsm.View, e *fsm.Experiment, at fsm.RowSource) string {
	a := v.Numbered(e.ID, at.Attempt)
	if a == nil || a.FilesDeleted {
		return ""
	}
	from := max(0, at.End-lineWindow)
	c, err := s.files(ctx).Output(ctx, runs.Of(a), runs.Part{From: from, Most: int(at.End - from)})
	if err != nil || c.Next != at.End {
		return ""
	}
	return printed.LastLine(c.Data)
}
