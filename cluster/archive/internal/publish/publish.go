// Package publish lists the checkpoints that jobs declare complete, and keeps their files from
// being replaced until they are copied.
package publish

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/internal/rundir"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm"
)

var (
	errTooMany = errors.New("it has too many files")
	errEmpty   = errors.New("it has no files")
)

// Publisher retains the checkpoints that one attempt on this machine publishes. Most programs save
// under one name and may replace a checkpoint before it has been copied. The files are therefore
// hard-linked into the attempt's records, which costs space only once the program has replaced
// them.
type Publisher struct {
	// Records is the directory of the attempt's records.
	Records string
	// Turn waits until no other checkpoint is being read on this machine.
	Turn func(ctx context.Context) (done func(), err error)
	// Sum computes the checksum that detects damaged copies: Archive.SumContent, or SumSHA256
	// without an archive.
	Sum Summed
	// DiskMeter may be nil.
	DiskMeter diskbudget.Meter
}

// unpublished is the directory that holds a checkpoint's hard links until the checkpoint has a
// number.
const unpublished = "kept.new"

// Read lists the files at a path of the run with their digests, and retains them as they were read.
// If hard links are not possible, it reads the run's own files. The files must not change
// meanwhile.
func (p *Publisher) Read(ctx context.Context, run *rundir.Dir, path string) ([]ManifestFile, error) {
	if err := run.SyncParents(path); err != nil {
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
	kept, err := rundir.OpenBelow(filepath.Join(p.Records, unpublished), "")
	if err != nil {
		return nil, err
	}
	defer kept.Close()
	return p.sum(ctx, kept, path)
}

// listFiles returns the files at and below name, sorted. Anything that is not a regular file is an
// error, because a checkpoint must be complete.
func listFiles(ctx context.Context, d *rundir.Dir, name string) ([]rundir.File, error) {
	info, err := d.Stat(name)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		return []rundir.File{rundir.FileOf(name, info)}, nil
	}
	var files []rundir.File
	w := rundir.Walker{Dir: d, Batch: MaxCheckpointFiles + 1, Looks: 2 * MaxCheckpointFiles, Visit: func(name string, info fs.FileInfo, why error) error {
		switch {
		case runs.IsAnnouncement(name):
			return nil
		case why != nil:
			return fmt.Errorf("%s: %w", name, why)
		case len(files) == MaxCheckpointFiles:
			return rundir.ErrEnough
		}
		files = append(files, rundir.FileOf(name, info))
		return nil
	}}
	err = w.Walk(ctx, name, nil, rundir.MaxDepth)
	switch {
	case errors.Is(err, rundir.ErrEnough):
		err = errTooMany
	case err == nil && len(files) == 0:
		err = errEmpty
	}
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", name, err)
	}
	rundir.Sort(files)
	return files, nil
}

// link hard-links a file, or all files below a directory. It links only the same files that it
// listed.
func (p *Publisher) link(ctx context.Context, run *rundir.Dir, name string) error {
	if err := p.Discard(); err != nil {
		return err
	}
	files, err := listFiles(ctx, run, name)
	if err != nil {
		return err
	}
	for _, f := range files {
		to := filepath.Join(p.Records, unpublished, runs.UnescapePath(f.Path))
		if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
			return fmt.Errorf("store a checkpoint: %w", err)
		}
		if err := linkFile(run, f, to); err != nil {
			return fmt.Errorf("store %s: %w", f.Path, err)
		}
	}
	// The job may replace the original names at any time, so the links must be durable.
	return filepath.WalkDir(filepath.Join(p.Records, unpublished), func(dir string, e fs.DirEntry, err error) error {
		if err != nil || !e.IsDir() {
			return err
		}
		return atomicfile.SyncDir(dir)
	})
}

func linkFile(run *rundir.Dir, f rundir.File, to string) error {
	file, info, err := run.Open(f.Path)
	if err != nil {
		return err
	}
	defer file.Close()
	if !f.Stamp.Holds(rundir.StampOf(info)) {
		return runs.ErrChanged
	}
	return unix.Linkat(unix.AT_FDCWD, proc.FDPath(file.Fd()), unix.AT_FDCWD, to, unix.AT_SYMLINK_FOLLOW)
}

// sum reads all files at and below name and lists them with their digests. Nothing may change
// between the first and the last check.
func (p *Publisher) sum(ctx context.Context, d *rundir.Dir, name string) ([]ManifestFile, error) {
	before, err := listFiles(ctx, d, name)
	if err != nil {
		return nil, err
	}
	files := make([]ManifestFile, 0, len(before))
	for _, f := range before {
		done, err := p.Turn(ctx)
		if err != nil {
			return nil, err
		}
		file, err := sumFile(ctx, d, f, p.Sum)
		done()
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	after, err := listFiles(ctx, d, name)
	if err != nil {
		return nil, err
	}
	if !slices.EqualFunc(before, after, func(a, b rundir.File) bool { return a.Path == b.Path && a.Stamp.Holds(b.Stamp) }) {
		return nil, fmt.Errorf("read %s: %w", name, runs.ErrChanged)
	}
	return files, nil
}

func sumFile(ctx context.Context, d *rundir.Dir, f rundir.File, sum Summed) (ManifestFile, error) {
	file, info, err := d.Open(f.Path)
	if err != nil {
		return ManifestFile{}, err
	}
	defer file.Close()
	if !f.Stamp.Holds(rundir.StampOf(info)) {
		return ManifestFile{}, fmt.Errorf("read %s: %w", f.Path, runs.ErrChanged)
	}
	summed, err := sum(ctx, store.WithContext(ctx, io.LimitReader(file, f.Stamp.Size()+1)))
	if err == nil && summed.Size != uint64(f.Stamp.Size()) {
		err = runs.ErrChanged
	}
	if err != nil {
		return ManifestFile{}, fmt.Errorf("read %s: %w", f.Path, err)
	}
	summed.Path = f.Path
	return summed, nil
}

// Keep stores the checkpoint that was read last under its sequence number, together with its
// manifest, so that both exist once the checkpoint is announced. It removes the manifest of the
// checkpoint that the state drops in exchange.
func (p *Publisher) Keep(seq uint64, manifest []byte) error {
	to := filepath.Join(p.Records, keptDir(seq))
	err := os.RemoveAll(to) // left by a checkpoint that was never published
	if err == nil {
		err = os.Rename(filepath.Join(p.Records, unpublished), to)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("store a checkpoint: %w", err)
	}
	// Sync the manifest: a checkpoint that lost it in a power cut would be indistinguishable from a
	// damaged one.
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

// Discard removes the links of a checkpoint that was read but not passed to Keep.
func (p *Publisher) Discard() error {
	if err := os.RemoveAll(filepath.Join(p.Records, unpublished)); err != nil {
		return fmt.Errorf("release a checkpoint: %w", err)
	}
	return nil
}

// DropReplaced removes the retained files of all checkpoints except the newest, which has size
// bytes. The previous one is also retained if the disk has space for the next. A checkpoint that is
// being copied to another machine stays until the copy finishes.
func (p *Publisher) DropReplaced(newest, size uint64) error {
	before := uint64(1)
	if disk, err := p.DiskMeter.Measure(p.Records); err == nil && uint64(disk.Free) < 2*size {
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

// DropEnded removes the retained checkpoints of a finished attempt. The newest one stays, unless
// the work is done or the run directory still holds its files as they were published.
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

// kept returns the directories of hard links, keyed by checkpoint number.
func (p *Publisher) kept() map[uint64]string {
	entries, err := os.ReadDir(p.Records)
	if err != nil {
		return nil
	}
	all := map[uint64]string{}
	for _, e := range entries {
		if number, ok := strings.CutPrefix(e.Name(), rundir.KeptMark); ok {
			if seq, err := strconv.ParseUint(number, 10, 64); err == nil {
				all[seq] = filepath.Join(p.Records, e.Name())
			}
		}
	}
	return all
}

// isCopied reports whether Hold currently holds the lock on dir.
func isCopied(dir string) bool {
	f, err := os.Open(dir)
	if err != nil {
		return false
	}
	defer f.Close()
	return errors.Is(unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB), unix.EWOULDBLOCK)
}

// sameFiles reports whether each file below dir is the same file as its counterpart below other.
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

// Withdraw removes the retained files of a checkpoint that the cluster has rejected. Otherwise they
// would displace those of the newest published checkpoint.
func (p *Publisher) Withdraw(seq uint64) error {
	if err := os.RemoveAll(filepath.Join(p.Records, keptDir(seq))); err != nil {
		return fmt.Errorf("release a checkpoint: %w", err)
	}
	return nil
}
