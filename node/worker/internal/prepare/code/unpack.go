package code

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// bootFile names the boot in which a tree was unpacked. Neither the tree nor what uv installs for
// it is synced, so they are valid only during that boot.
const bootFile = "boot"

// unpack makes sure that a tree was unpacked during this boot. The caller holds its lock.
func (c *Hook) unpack(ctx context.Context, digest string) error {
	home := c.store.Home(digest)
	tree := c.store.path(digest)
	marker := filepath.Join(home, bootFile)
	boot, err := os.ReadFile(marker)
	switch {
	case err != nil: // the runs of an earlier release may be using the environments
	case string(boot) != c.BootID:
		if err := c.dropVenvs(digest); err != nil { // one account's files must not block the others
			c.Logger.WarnContext(ctx, "failed to remove the environments of an earlier boot", "error", err)
		}
	case fsutil.IsDir(tree):
		return nil
	}
	// The old tree stays meanwhile, because the cleanup of interrupted attempts looks up names in
	// it.
	fresh := tree + ".new"
	stale := tree + ".old"
	if err := os.MkdirAll(home, 0o700); err != nil {
		return err
	}
	if err := errors.Join(os.RemoveAll(fresh), os.RemoveAll(stale)); err != nil {
		return err
	}
	if err := c.source.Unpack(ctx, digest, fresh); err != nil {
		return err
	}
	if err := os.Rename(tree, stale); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.Rename(fresh, tree); err != nil {
		return err
	}
	if err := os.RemoveAll(stale); err != nil {
		return err
	}
	return atomicfile.WriteCached(marker, []byte(c.BootID), 0o600)
}

// dropVenvs deletes the environments of a tree, for all accounts.
func (c *Hook) dropVenvs(digest string) error {
	own, err := filepath.Glob(filepath.Join(c.store.Home(digest), layout.InstalledDir+".*"))
	for _, dir := range own {
		err = errors.Join(err, os.RemoveAll(dir))
	}
	return errors.Join(err, c.dropInstalled(func(other string) bool { return other != digest }))
}
