package pick

import (
	"context"
	"path"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// maxUnusual is the number of names, apart from their numbers, whose files findUnusual opens.
const maxUnusual = 32

// findUnusual looks for checkpoints such as ckpt.t7 or best.pkl if a run has no others. They must
// be pickles or archives, unlike the parts of a save that TensorFlow writes.
func (c *Picker) findUnusual(ctx context.Context, e *fsm.Experiment, attempts []*fsm.Attempt, files Listing) error {
	c.unusual = nil
	if usual, _ := c.checkpoints(e, newCheckpointNames(), files); len(usual) > 0 {
		return nil
	}
	byPattern := map[string][]string{}
	for name, target := range files {
		if mayBe, _ := inDataset(name); mayBe && target == "" && saves.IsCheckpoint(path.Base(name)) && saves.IsCheckpoint(name) {
			pattern := saves.Pattern(name)
			byPattern[pattern] = append(byPattern[pattern], name)
		}
	}
	if len(byPattern) > maxUnusual {
		return nil
	}
	for _, names := range byPattern {
		head, err := c.head(ctx, attempts, slices.Min(names))
		if c.unlessGone(err) != nil {
			return err
		}
		if saves.IsSerialized(head) {
			c.unusual = append(c.unusual, names...)
		}
	}
	if guess := message.New("pick.format_guessed"); len(c.unusual) > 0 && !slices.Contains(c.Guesses, guess) {
		c.Guesses = append(c.Guesses, guess)
	}
	return nil
}
