package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// Trees returns the digests of the code trees on this machine.
func (a *Archive) Trees() ([]Digest, error) { return a.trees.list() }

// DeleteTree removes a code tree from this machine, if it is there. Prune frees its space.
func (a *Archive) DeleteTree(d Digest) error {
	if err := os.Remove(a.trees.treePath(d)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("delete tree %s: %w", d, err)
	}
	return nil
}

// Prune frees the content that no run and no code tree refers to.
func (a *Archive) Prune(ctx context.Context) error {
	_, err := a.evictor.prune(ctx)
	return err
}
