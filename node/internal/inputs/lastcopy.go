package inputs

import (
	"context"
	"errors"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/fsm"
)

// The state lets a dataset's last copy go if it lists an original, which its user may have deleted
// hours ago. The functions in this file check the original first.

// verifyWait is how long one request waits for the check of an original.
const verifyWait = forwardTime / 2

var errUnverified = errors.New("the original could not be checked")

// verification is the response to a request to check an original.
type verification struct {
	Pending bool `json:"pending,omitempty"` // the check continues; ask again
	Intact  bool `json:"intact,omitempty"`
}

func (o *Originals) verifyOnRequest(ctx context.Context, tree string) (verification, error) {
	id, err := trees.ParseID(tree)
	if err != nil {
		return verification{}, err
	}
	c := o.startCheck(id, false)
	if !chans.WaitUpTo(ctx, c.done, verifyWait) {
		return verification{Pending: true}, nil
	}
	return verification{Intact: c.err == nil}, nil
}

// originalsReliedOn returns the machines with the originals on which a dataset may depend once self
// has evicted its copy. Only a copy on a machine with a lower ID rules that out, since two machines
// could otherwise each rely on the other'o.
func originalsReliedOn(t *fsm.Tree, self string, online map[string]bool) (nodes []string) {
	if t == nil || t.Kind != fsm.TreeDataset {
		return nil
	}
	for _, h := range t.Sources() {
		if h.Original {
			nodes = append(nodes, h.Node)
		} else if h.Node < self && online[h.Node] {
			return nil
		}
	}
	return nodes
}

// confirmOriginal returns an error if evicting this machine's copy of a tree would rely on
// originals of which none passes a check.
func (o *Originals) confirmOriginal(ctx context.Context, id trees.ID) error {
	online := o.Online()
	reliedOn := func() ([]string, error) {
		err := o.opts.Member.Barrier(ctx)
		return originalsReliedOn(o.view().Tree(id.String()), o.self, online), err
	}
	nodes, err := reliedOn()
	if err != nil || len(nodes) == 0 {
		return err
	}
	for _, node := range nodes {
		if online[node] && o.intactOn(ctx, node, id) {
			return nil
		}
	}
	// Originals that failed are no longer listed, so the state can decide by the remaining copies.
	if nodes, err = reliedOn(); err != nil || len(nodes) == 0 {
		return err
	}
	return errUnverified
}

// intactOn reports whether a machine confirms that its original of a tree is unchanged.
func (o *Originals) intactOn(ctx context.Context, node string, id trees.ID) bool {
	for ctx.Err() == nil {
		v, err := o.verifyOp().call(ctx, o.machine, node, id.String())
		if err != nil {
			o.opts.Logger.InfoContext(ctx, "could not check the original of a dataset", "tree", id, "node", node, "error", err)
			return false
		}
		if !v.Pending {
			return v.Intact
		}
	}
	return false
}

func (o *Originals) verifyOp() operation[string, verification] {
	return operation[string, verification]{"/trees/verify", o.verifyOnRequest}
}
