package pick

import (
	"context"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
)

// checkCopied returns an error if a chosen checkpoint was saved outside the run directory, and the
// run has no copy of all of it. attempt is as in Best.
func (c *Picker) checkCopied(ctx context.Context, e *fsm.Experiment, name string, attempt int) error {
	if !runs.IsOutside(name) {
		return nil
	}
	for _, a := range c.View.MayHoldChosen(fsm.EarlierFile{Experiment: e.ID, Path: name, Attempt: attempt}) {
		parts := Listing{}
		err := parts.Add(ctx, c.Files, a, func(f runs.File) bool {
			checkpoint, _ := runs.Uncopied(f.Path)
			return subpath.Within(checkpoint, name)
		})
		if err != nil && !isGone(err) {
			return err
		}
		node := a.Node
		if n := c.View.Node(node); n != nil {
			node = n.Name
		}
		for part := range parts {
			checkpoint, suffix := runs.Uncopied(part)
			switch original := strings.TrimPrefix(checkpoint, runs.OutsideDir); suffix {
			case runs.Overwritten:
				return Unusable(message.New("saved.overwritten", "path", original, "node", node))
			case runs.NotCopied:
				return Unusable(message.New("saved.not_copied", "path", original, "node", node))
			}
		}
		if len(parts) > 0 {
			break
		}
	}
	return nil
}
