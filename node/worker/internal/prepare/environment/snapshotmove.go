package environment

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/node/internal/envtree"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// relocatedDir returns the directory of the files that are derived from environment snapshots. Each
// entry NAME belongs to one snapshot and account. NAME.source is a link to the snapshot's copy.
func relocatedDir(l *layout.Layout) string {
	return filepath.Join(filepath.Dir(l.RealRuns()), layout.PeopleDir, "environments")
}

const sourceSuffix = ".source"

// bootTag is part of the names in relocatedDir. Their files are not synced, so they are valid only
// until the machine restarts.
func (h *Hook) bootTag() string { return fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(h.BootID))) }

// relocateSnapshot returns the relocation of a whole snapshot or of its base interpreter, and the
// directory that holds the result. It is created once for all runs of an account.
func (h *Hook) relocateSnapshot(ctx context.Context, o hook.Request, c copied, whole bool) (*envtree.Relocation, string, error) {
	// The name is short, because conda's binaries limit the length of a prefix.
	name := fmt.Sprintf("%.16s-%s-base", c.input.Tree, h.bootTag())
	relocate := c.BaseOnly
	if whole {
		name = strings.TrimSuffix(name, "-base")
		relocate = c.Whole
		if o.Person != nil {
			name += fmt.Sprint("-", o.Person.UID)
		}
	}
	store := h.moved
	home := store.Home(name)
	dir := filepath.Join(home, "r")
	move := relocate(dir)
	return move, dir, o.WhileWanted(ctx, h.Replica, func(ctx context.Context) error {
		ctx, done := store.Together(ctx, name)
		defer done()
		defer store.Lock(name)()
		if err := os.MkdirAll(store.Dir, 0o700); err != nil {
			return err
		}
		if err := os.Chmod(store.Dir, layout.Passable); err != nil {
			return err
		}
		_ = os.Symlink(c.dir, home+sourceSuffix) // it exists from the second run on
		if _, err := os.Lstat(home); err == nil {
			return nil
		}
		staging := home + ".new"
		err := os.RemoveAll(staging)
		if err == nil {
			err = os.Mkdir(staging, 0o700)
		}
		if err == nil {
			err = move.Write(ctx, filepath.Join(staging, filepath.Base(dir)), func(size int64) { archive.Progress(ctx, archive.ReadingTime(size)) })
		}
		// Only its account may enter the directory. From here on the node must not trust the
		// content.
		if err == nil && whole && o.Person != nil {
			err = errors.Join(os.Chmod(staging, 0o500), os.Lchown(staging, int(o.Person.UID), int(o.Person.GID)))
		}
		if err == nil {
			err = os.Rename(staging, home)
		}
		if err != nil {
			_ = os.RemoveAll(staging) // the next start tries again
		}
		return err
	})
}

// pruneEvery is how often PruneSnapshots looks for deleted copies.
const pruneEvery = 5 * time.Second

// PruneSnapshots deletes the files that were derived from an environment snapshot once this machine
// no longer has its copy. It returns when ctx is done.
func (h *Hook) PruneSnapshots(ctx context.Context) error {
	ticker := time.NewTicker(pruneEvery)
	defer ticker.Stop()
	for failed := false; ; {
		if err := chans.Wait(ctx, ticker.C); err != nil {
			return err
		}
		err := h.pruneSnapshots()
		if err != nil && !failed {
			h.Logger.WarnContext(ctx, "failed to remove relocated environments", "error", err)
		}
		failed = err != nil
	}
}

func (h *Hook) pruneSnapshots() error {
	store := h.moved
	return store.Drop(func(entry string) bool {
		name, _, _ := strings.Cut(entry, ".")
		_, err := os.Stat(store.Home(name) + sourceSuffix)
		return !os.IsNotExist(err) && strings.Contains(name, "-"+h.bootTag())
	})
}
