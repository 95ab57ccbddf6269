package runaccess

import (
	"context"
	"io/fs"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/outlog"
	"github.com/deveronica/cvlab/fsm"
)

// Output returns a part of what a run has printed.
func (f Files) Output(ctx context.Context, run runs.Ref, part runs.Part) (runs.Chunk, error) {
	if err := f.Check(run.Experiment, runs.Output); err != nil {
		return runs.Chunk{}, err
	}
	c, err := f.gate.store.Follow(ctx, run, runs.Output, part)
	if err != nil {
		return runs.Chunk{}, err
	}
	g, err := f.grant(run.Experiment) // rights and secrets may have changed while waiting
	if err != nil {
		return runs.Chunk{}, err
	}
	reach := int64(g.output.Reach())
	if len(c.Data) == 0 || reach == 0 {
		return c, nil
	}
	// A secret may start before this part or end after it.
	before, err := f.outputRange(ctx, run, c.Gap, max(0, c.From-reach), c.From)
	if err != nil {
		return runs.Chunk{}, err
	}
	after, err := f.outputRange(ctx, run, c.Gap, c.Next, min(c.Size, c.Next+reach))
	if err != nil {
		return runs.Chunk{}, err
	}
	text := slices.Concat(before, c.Data, after)
	g.output.InPlace(text)
	c.Data = text[len(before) : len(before)+len(c.Data)]
	return c, nil
}

// Log is like Output for one of the files in fsm.Attempt.Logs, but never waits. The job chooses
// their names, so they are denied and masked like any other file.
func (f Files) Log(ctx context.Context, a *fsm.Attempt, name string, part runs.Part) (runs.Chunk, error) {
	if !slices.Contains(a.Logs, name) {
		return runs.Chunk{}, fs.ErrNotExist
	}
	file, err := f.Open(ctx, runs.Of(a), name)
	if err != nil {
		return runs.Chunk{}, err
	}
	defer file.Close()
	n := min(int64(part.Most), max(0, file.Size-part.From))
	c := runs.Chunk{Data: make([]byte, n), From: part.From, Next: part.From + n, Size: file.Size, Ended: !a.Open()}
	return c, readAt(file, c.Data, c.From)
}

// outputRange returns the unmasked output between two offsets, which refer to the given gap.
func (f Files) outputRange(ctx context.Context, run runs.Ref, gap outlog.Gap, from, to int64) (data []byte, err error) {
	for from < to {
		c, err := f.gate.store.Follow(ctx, run, runs.Output, runs.Part{From: from, Most: int(to - from)})
		if err != nil {
			return nil, err
		}
		if len(c.Data) == 0 || c.Gap.To > gap.To {
			return nil, runs.ErrChanged
		}
		data = append(data, c.Data...)
		from += int64(len(c.Data))
	}
	return data, nil
}
