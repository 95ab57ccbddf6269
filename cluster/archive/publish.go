package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/fsm"
)

var (
	errTooMany = errors.New("it has too many files")
	errEmpty   = errors.New("it has no files")
)

// Publisher keeps the checkpoints that one attempt of this machine publishes. Most programs save under one name, and may put the next checkpoint
// there before anybody has copied the last. So the files get second names among the attempt's records, which costs space only while the program
// has others in their place.
type Publisher struct {
	// Records is the directory of the attempt's records.
	Records string
	// Turn waits until nobody else reads a checkpoint on this machine.
	Turn func(ctx context.Context) (done func(), err error)
	// Sum is what tells a copy of a file from a damaged one: SumSHA256, or Archive.SumContent where all machines know that.
	Sum Summed
}

// unpublished is the name of the directory of second names until the checkpoint has a number.
const unpublished = "kept.new"

// Read lists what lies at a path of the run with its digests, and keeps it as it was read. Where files can have no second names, what the run has
// is read. Nothing may change meanwhile.
func (p *Publisher) Read(ctx context.Context, run *RunDir, path string) ([]ManifestFile, error) {
	if err := run.syncParents(path); err != nil {
		return nil, err
	}
	err := p.link(ctx, run, path)
	for _, impossible := range []error{unix.EXDEV, unix.EPERM, unix.EMLINK, unix.EOPNOTSUPP, unix.EACCES} {
		if errors.Is(err, impossible) {
			return p.sum(ctx, run, path)
		}
	}
	if err != nil {
		return nil, err
	}
	kept, err := openDir(filepath.Join(p.Records, unpublished), "")
	if err != nil {
		return nil, err
	}
	defer kept.Close()
	return p.sum(ctx, kept, path)
}

// files lists what is at and below a name, sorted. Whatever is no file is an error: a checkpoint is whole, or none.
func (d *RunDir) files(ctx context.Context, name string) ([]found, error) {
	info, err := d.Stat(name)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		return []found{foundOf(name, info)}, nil
	}
	var files []found
	w := walker{dir: d, batch: MaxCheckpointFiles + 1, looks: 2 * MaxCheckpointFiles, visit: func(name string, info fs.FileInfo, why error) error {
		switch {
		case strings.HasPrefix(path.Base(name), Announcement):
			return nil
		case why != nil:
			return fmt.Errorf("%s: %w", name, why)
		case len(files) == MaxCheckpointFiles:
			return errEnough
		}
		files = append(files, foundOf(name, info))
		return nil
	}}
	err = w.walk(ctx, name, nil, maxDepth)
	switch {
	case errors.Is(err, errEnough):
		err = errTooMany
	case err == nil && len(files) == 0:
		err = errEmpty
	}
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", name, err)
	}
	sortFound(files)
	return files, nil
}

// link gives second names to a file, or to all below a directory. What gets one is what was looked at.
func (p *Publisher) link(ctx context.Context, run *RunDir, name string) error {
	if err := p.Discard(); err != nil {
		return err
	}
	files, err := run.files(ctx, name)
	if err != nil {
		return err
	}
	for _, f := range files {
		to := filepath.Join(p.Records, unpublished, filepath.FromSlash(f.path))
		if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
			return fmt.Errorf("store a checkpoint: %w", err)
		}
		if err := linkFile(run, f, to); err != nil {
			return fmt.Errorf("store %s: %w", f.path, err)
		}
	}
	// The job may replace the first names at any time, so the second ones must be durable.
	return filepath.WalkDir(filepath.Join(p.Records, unpublished), func(dir string, e fs.DirEntry, err error) error {
		if err != nil || !e.IsDir() {
			return err
		}
		return atomicfile.SyncDir(dir)
	})
}

// syncParents makes the names durable that lead from the data directory to name. A job that syncs
// its checkpoint cannot know that the directories above it are new.
func (d *RunDir) syncParents(name string) error {
	const above = 3 // runs/EXPERIMENT, runs, and the data directory
	err := d.inParent(name, func(dir int, _ string) error {
		for level := range 1 + strings.Count(path.Clean(name), "/") + above {
			fd, err := openAt(dir, "./"+strings.Repeat("../", level), unix.O_RDONLY|unix.O_DIRECTORY)
			if errors.Is(err, fs.ErrPermission) {
				continue
			}
			if err != nil {
				return err
			}
			// EINVAL: the file system cannot sync directories.
			if err := errors.Join(unix.Fsync(fd), unix.Close(fd)); err != nil && !errors.Is(err, unix.EINVAL) {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("stat %s: %w", name, err)
	}
	return nil
}

func linkFile(run *RunDir, f found, to string) error {
	file, info, err := run.Open(f.path)
	if err != nil {
		return err
	}
	defer file.Close()
	if !f.id.Holds(StampOf(info)) {
		return runs.ErrChanged
	}
	return unix.Linkat(unix.AT_FDCWD, "/proc/self/fd/"+strconv.Itoa(int(file.Fd())), unix.AT_FDCWD, to, unix.AT_SYMLINK_FOLLOW)
}

// sum reads everything at and below a name and lists it with digests. Nothing may change from the first look to the last.
func (p *Publisher) sum(ctx context.Context, d *RunDir, name string) ([]ManifestFile, error) {
	before, err := d.files(ctx, name)
	if err != nil {
		return nil, err
	}
	files := make([]ManifestFile, 0, len(before))
	for _, f := range before {
		done, err := p.Turn(ctx)
		if err != nil {
			return nil, err
		}
		file, err := d.sumFile(ctx, f, p.Sum)
		done()
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	after, err := d.files(ctx, name)
	if err != nil {
		return nil, err
	}
	if !slices.EqualFunc(before, after, func(a, b found) bool { return a.path == b.path && a.id.Holds(b.id) }) {
		return nil, fmt.Errorf("read %s: %w", name, runs.ErrChanged)
	}
	return files, nil
}

func (d *RunDir) sumFile(ctx context.Context, f found, sum Summed) (ManifestFile, error) {
	file, info, err := d.Open(f.path)
	if err != nil {
		return ManifestFile{}, err
	}
	defer file.Close()
	if !f.id.Holds(StampOf(info)) {
		return ManifestFile{}, fmt.Errorf("read %s: %w", f.path, runs.ErrChanged)
	}
	summed, err := sum(ctx, &contextReader{ctx, io.LimitReader(file, f.id.size+1)})
	if err == nil && summed.Size != uint64(f.id.size) {
		err = runs.ErrChanged
	}
	if err != nil {
		return ManifestFile{}, fmt.Errorf("read %s: %w", f.path, err)
	}
	summed.Path = f.path
	return summed, nil
}

// Keep gives what was read last the number under which it is published, with its manifest: whoever learns of the checkpoint finds both. It removes
// the manifest of the one that the state forgets for it.
func (p *Publisher) Keep(seq uint64, manifest []byte) error {
	to := filepath.Join(p.Records, keptDir(seq))
	err := os.RemoveAll(to) // of a number that was never published
	if err == nil {
		err = os.Rename(filepath.Join(p.Records, unpublished), to)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("store a checkpoint: %w", err)
	}
	// To the disk: a checkpoint whose manifest was lost in a power cut could not be told from a damaged one.
	if err := atomicfile.Write(filepath.Join(p.Records, manifestFile(seq)), manifest, 0o600); err != nil {
		return err
	}
	if seq <= fsm.KeptCheckpoints {
		return nil
	}
	if err := os.Remove(filepath.Join(p.Records, manifestFile(seq-fsm.KeptCheckpoints))); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove an old manifest: %w", err)
	}
	return nil
}

// Discard lets go of what was read and not kept.
func (p *Publisher) Discard() error {
	if err := os.RemoveAll(filepath.Join(p.Records, unpublished)); err != nil {
		return fmt.Errorf("release a checkpoint: %w", err)
	}
	return nil
}

// DropReplaced lets go of the files of all checkpoints but the newest, which has size bytes, and the one before it, if the disk has room for the
// next. One that is being copied to another machine stays until that is done.
func (p *Publisher) DropReplaced(newest, size uint64) error {
	before := uint64(1)
	var disk unix.Statfs_t
	if unix.Statfs(p.Records, &disk) == nil && disk.Bavail*uint64(disk.Bsize) < 2*size {
		before = 0
	}
	var errs []error
	for seq, dir := range p.kept() {
		if seq+before < newest && !isCopied(dir) {
			errs = append(errs, os.RemoveAll(dir))
		}
	}
	return errors.Join(errs...)
}

// DropEnded lets go of what an ended attempt need not keep any more: all if its work is done, else what the program has left in its run directory as it
// was published.
func (p *Publisher) DropEnded(done bool, runDir string) error {
	kept := p.kept()
	newest := uint64(0)
	for seq := range kept {
		newest = max(newest, seq)
	}
	var errs []error
	for seq, dir := range kept {
		if done || seq != newest || sameFiles(dir, runDir) {
			errs = append(errs, os.RemoveAll(dir))
		}
	}
	return errors.Join(errs...)
}

// kept gives the directories of second names by the numbers of their checkpoints.
func (p *Publisher) kept() map[uint64]string {
	entries, err := os.ReadDir(p.Records)
	if err != nil {
		return nil
	}
	all := map[uint64]string{}
	for _, e := range entries {
		if number, ok := strings.CutPrefix(e.Name(), keptMark); ok {
			if seq, err := strconv.ParseUint(number, 10, 64); err == nil {
				all[seq] = filepath.Join(p.Records, e.Name())
			}
		}
	}
	return all
}

// isCopied says whether keepStill holds it now.
func isCopied(dir string) bool {
	f, err := os.Open(dir)
	if err != nil {
		return false
	}
	defer f.Close()
	return errors.Is(unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB), unix.EWOULDBLOCK)
}

// sameFiles says whether each file below one directory is the same file below the other.
func sameFiles(dir, other string) bool {
	return filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		below, err := filepath.Rel(dir, name)
		if err != nil {
			return err
		}
		a, err1 := os.Lstat(name)
		b, err2 := os.Lstat(filepath.Join(other, below))
		if err1 != nil || err2 != nil || !os.SameFile(a, b) {
			return fs.ErrNotExist
		}
		return nil
	}) == nil
}
