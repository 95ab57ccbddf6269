package prepare

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/node/internal/envtree"
)

// relocatedDir returns the directory of the files that are derived from environment snapshots. Each
// entry NAME belongs to one snapshot and account. NAME.source is a link to the snapshot's copy.
func (l *Layout) relocatedDir() string {
	return filepath.Join(filepath.Dir(l.realRuns()), PeopleDir, "environments")
}

const sourceSuffix = ".source"

// bootTag is part of the names in relocatedDir. Their files are not synced, so they are valid only
// until the machine restarts.
func (p *Preparer) bootTag() string { return fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(p.bootID))) }

// relocateSnapshot returns the relocation of a whole snapshot or of its base interpreter, and the
// directory that holds the result. It is created once for all runs of an account.
func (p *Preparer) relocateSnapshot(ctx context.Context, o Request, c copied, whole bool) (*envtree.Relocation, string, error) {
	// The name is short, because conda's binaries limit the length of a prefix.
	name, relocate := fmt.Sprintf("%.16s-%s-base", c.input.Tree, p.bootTag()), c.BaseOnly
	if whole {
		name, relocate = strings.TrimSuffix(name, "-base"), c.Whole
		if o.person != nil {
			name += fmt.Sprint("-", o.person.UID)
		}
	}
	store := p.moved
	home := store.home(name)
	dir := filepath.Join(home, "r")
	move := relocate(dir)
	return move, dir, o.whileWanted(ctx, p.replica, func(ctx context.Context) error {
		ctx, done := store.together(ctx, name)
		defer done()
		defer store.lock(name)()
		if err := cmp.Or(os.MkdirAll(store.dir, 0o700), os.Chmod(store.dir, passed)); err != nil {
			return err
		}
		_ = os.Symlink(c.dir, home+sourceSuffix) // it exists from the second run on
		if _, err := os.Lstat(home); err == nil {
			return nil
		}
		staging := home + ".new"
		err := cmp.Or(os.RemoveAll(staging), os.Mkdir(staging, 0o700))
		if err == nil {
			err = move.Write(ctx, filepath.Join(staging, filepath.Base(dir)), func(size int64) { archive.Progress(ctx, archive.ReadingTime(size)) })
		}
		// Only its account may enter the directory. From here on the node must not trust the content.
		if err == nil && whole && o.person != nil {
			err = cmp.Or(os.Chmod(staging, 0o500), os.Lchown(staging, int(o.person.UID), int(o.person.GID)))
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
func (p *Preparer) PruneSnapshots(ctx context.Context) error {
	ticker := time.NewTicker(pruneEvery)
	defer ticker.Stop()
	for failed := false; ; {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ticker.C:
		}
		err := p.pruneSnapshots()
		if err != nil && !failed {
			p.logger.WarnContext(ctx, "failed to remove relocated environments", "error", err)
		}
		failed = err != nil
	}
}

func (p *Preparer) pruneSnapshots() error {
	store := p.moved
	return store.drop(func(entry string) bool {
		name, _, _ := strings.Cut(entry, ".")
		_, err := os.Stat(store.home(name) + sourceSuffix)
		return !os.IsNotExist(err) && strings.Contains(name, "-"+p.bootTag())
	})
}
