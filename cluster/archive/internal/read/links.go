package read

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// Resolve implements Archive.Resolve.
func (rd *Reader) Resolve(ctx context.Context, run runs.Ref, name string) (string, error) {
	if !store.ValidPath(name) {
		return "", fmt.Errorf("resolve %.200q: %w", name, fs.ErrInvalid)
	}
	resolved := name
	refused := error(nil)
	err := rd.Topo.Ask(ctx, run, func(node string) (enough bool, err error) {
		var reply peer.Response
		if node == rd.Topo.Self {
			reply.Path, err = rd.Local.Resolve(run, name)
		} else {
			reply, err = rd.Topo.Pool.Ask(ctx, node, peer.Request{Ask: peer.AskResolve, Run: run, Path: name})
		}
		switch {
		case errors.Is(err, runs.ErrNotRegular):
			refused = err
		case err != nil || !store.ValidPath(reply.Path):
			return false, err
		default:
			resolved = reply.Path
		}
		return true, nil
	})
	if err = errors.Join(err, refused); err != nil {
		return "", fmt.Errorf("resolve %s: %w", name, err)
	}
	return resolved, nil
}
