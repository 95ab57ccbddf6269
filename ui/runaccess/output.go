package runaccess

import (
	"context"
	"io/fs"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
)

// Output returns a part of what a run has printed. It may be shorter than was asked for.
func (f Files) Output(ctx context.Context, run runs.Ref, part runs.Part) (runs.Chunk, error) {
	if part.Wait {
		if err := f.Check(run.Experiment, runs.Output); err != nil {
			return runs.Chunk{}, err
		}
		c, err := f.gate.store.Follow(ctx, run, runs.Output, runs.Part{From: part.From, Most: 1, Wait: true})
		if err != nil || len(c.Data) == 0 {
			return c, err
		}
	}
	mask, err := f.OutputMask(run.Experiment) // rights and secrets may have changed while waiting
	if err != nil {
		return runs.Chunk{}, err
	}
	// A secret may start before the part or end after it, so one read takes the context too.
	reach := mask.Reach()
	before := int(min(part.From, int64(reach)))
	c, err := f.gate.store.Follow(ctx, run, runs.Output, runs.Part{From: part.From - int64(before), Most: before + part.Most + reach})
	if err != nil {
		return runs.Chunk{}, err
	}
	end := len(c.Data)
	if c.Next < c.Size {
		end -= reach
		if end <= before {
			return runs.Chunk{}, runs.ErrChanged
		}
	}
	mask.InPlace(c.Data)
	c.Data = c.Data[min(before, end):min(before+part.Most, end)]
	c.From = part.From
	c.Next = part.From + int64(len(c.Data))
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
