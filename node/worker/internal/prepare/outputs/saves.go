package outputs

import (
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/executor/lib/workdir"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/unlisted"
	"github.com/deveronica/cvlab/node/worker/internal/outcome"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

const (
	// maxOlder bounds the bytes of the checkpoints that are neither the newest nor the newest best.
	maxOlder = 10 << 30
	// rivalDelay is how long another attempt's supervisor takes to record a write.
	rivalDelay = 1500 * time.Millisecond
)

// outsideFile is a file that an attempt has written outside its run directory and its layers.
type outsideFile struct {
	path              string
	write             places.Write
	inode             uint64
	size              int64
	modified, changed time.Time
	isSave            bool
	isShared          bool // another run or program has written it too
}

// keeper copies the outside checkpoints of an attempt that has ended.
type keeper struct {
	*Hook
	user   *account.Account
	runDir string
	places places.Record
}

// KeepSaves copies the checkpoints that an ended attempt has saved outside its run directory to
// runs.OutsideDir, and records all its outside files for the next attempt. It also copies the caches
// that reads reveal, to be put back. It can be repeated.
func (h *Hook) KeepSaves(ctx context.Context, a *fsm.Attempt, user *account.Account, class fsm.Class, reads unlisted.Check) error {
	k := keeper{Hook: h, user: user, runDir: h.Dirs.RunDir(a.Experiment, a.Number)}
	var found bool
	if k.places, found = places.Read(workdir.State(k.runDir)); !found {
		return nil
	}
	o := h.observe(a)
	earlier := WrittenBefore(h.Node, a)
	var units [][]*outsideFile
	var caches []cache
	if len(o.writes)+len(earlier.Saves)+len(reads.Reads) > 0 {
		find := func() {
			found := k.find(o, earlier)
			units = intoUnits(found)
			caches = findCaches(reads, o, found)
		}
		if err := user.Do(find); err != nil {
			return err
		}
	}
	saved := slices.Concat(units...)
	files := slices.Clone(saved)
	for _, c := range caches {
		files = append(files, c.files...)
	}
	if len(files) == 0 && class == fsm.ClassCompleted {
		return nil
	}
	now := Written{Complete: earlier.Complete && o.isComplete, Saves: map[string]time.Time{}}
	now.Files = slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(earlier.Files, maps.Keys(o.writes)))))
	var err error
	if len(files) > 0 {
		if newest := slices.MaxFunc(files, byTime); len(h.rivals(a)) > 0 {
			err = backoff.Sleep(ctx, min(rivalDelay, time.Until(newest.modified.Add(rivalDelay))))
		}
		h.compareWithRivals(a, files, k.places.Made)
		more, written := toPutBack(caches, saved)
		err = errors.Join(err, k.copyAll(ctx, append(units, more...), class == fsm.ClassPaused))
		if err == nil && len(written) > 0 {
			err = h.Remark(a, func(r *outcome.Remarks) { r.Written = append(r.Written, written...) })
		}
	}
	for _, f := range saved {
		if now.Saves[f.path] = f.modified; f.isShared {
			now.Saves[f.path] = time.Time{} // no version is the run's
		}
	}
	return errors.Join(err, now.store(k.runDir))
}

func byTime(a, b *outsideFile) int { return a.modified.Compare(b.modified) }

// find returns the files of the attempt, and the checkpoints of earlier ones, that may be kept. It
// must be called with the job's permissions.
func (k keeper) find(o observed, earlier Written) (files []*outsideFile) {
	runsDir := k.Dirs.RealRuns()
	finder := Finder{NodeDir: filepath.Dir(runsDir), Record: k.places}
	excluded := []string{runsDir, "/dev", "/proc"}
	for _, p := range k.places.Places {
		isScratch := p.Kind == places.Temporary && p.Path != temporary.Path
		if isScratch || (p.Layer != "" && p.Path != "") {
			excluded = append(excluded, p.Path)
		}
	}
	isLocal := map[string]bool{} // by directory
	stat := func(name string) *outsideFile {
		dir := filepath.Dir(name)
		if _, isKnown := isLocal[dir]; !isKnown {
			isExcluded := slices.ContainsFunc(excluded, func(top string) bool { return subpath.Within(dir, top) })
			isLocal[dir] = !isExcluded && !finder.isKeptByNode(dir) && finder.isLocal(dir)
		}
		var st unix.Stat_t
		if !isLocal[dir] || name != filepath.Clean(name) || unix.Lstat(name, &st) != nil || st.Mode&unix.S_IFMT != unix.S_IFREG {
			return nil
		}
		return &outsideFile{path: name, inode: st.Ino, size: st.Size, modified: time.Unix(st.Mtim.Unix()), changed: time.Unix(st.Ctim.Unix())}
	}
	written := map[string]bool{}
	for name, w := range o.writes {
		f := stat(name)
		if f == nil || f.changed.Before(k.places.Made) {
			continue
		}
		f.write = w
		f.isSave = o.isSave(f, k.places.Made)
		isLastKnown := o.isFinal && w.At != 0
		if isLastKnown && (f.inode != w.Inode || f.modified.UnixNano() > w.At) {
			f.isShared = true
			f.modified = time.Unix(0, w.At)
		}
		written[name] = true
		files = append(files, f)
	}
	for name, modified := range earlier.Saves {
		if f := stat(name); f != nil && !written[name] {
			f.isSave, _ = saves.AmongData(name)
			f.isShared = !f.modified.Equal(modified)
			f.write.At = f.modified.UnixNano()
			files = append(files, f)
		}
	}
	return files
}

// intoUnits groups the checkpoints with the files that they need, the newest first.
func intoUnits(files []*outsideFile) [][]*outsideFile {
	isPretrainedDir := map[string]bool{} // as save_pretrained of transformers writes it
	for _, f := range files {
		if path.Base(f.path) == "config.json" {
			isPretrainedDir[path.Dir(f.path)] = true
		}
	}
	byName := map[string][]*outsideFile{}
	for _, f := range files {
		dir := path.Dir(f.path)
		name := f.path
		isPart := slices.Contains([]string{".safetensors", ".bin", ".json", ".txt", ".model"}, path.Ext(name))
		switch {
		case saves.IsMedia(name), saves.IsStream(name):
		case saves.IsModelDir(dir), isPart && isPretrainedDir[dir]:
			name = dir
		}
		byName[name] = append(byName[name], f)
	}
	units := slices.DeleteFunc(slices.Collect(maps.Values(byName)), func(unit []*outsideFile) bool {
		return !slices.ContainsFunc(unit, func(f *outsideFile) bool { return f.isSave })
	})
	slices.SortFunc(units, func(a, b []*outsideFile) int { return byTime(slices.MaxFunc(b, byTime), slices.MaxFunc(a, byTime)) })
	return units
}

// copyAll makes runs.OutsideDir. After a pause it copies only best checkpoints, since the run
// continues from the others, and their copies would pile up.
func (k keeper) copyAll(ctx context.Context, units [][]*outsideFile, isPaused bool) error {
	target := filepath.Join(k.runDir, runs.OutsideDir)
	if len(units) == 0 || fsutil.Lexists(target) { // made by an earlier daemon
		return nil
	}
	staged := filepath.Join(workdir.State(k.runDir), runs.OutsideDir)
	if err := errors.Join(os.RemoveAll(staged), os.Mkdir(staged, 0o700)); err != nil {
		return err
	}
	var older int64
	hasNewest := map[bool]bool{} // by whether it is a best one
	for _, unit := range units {
		var size int64
		isBest := false
		for _, f := range unit {
			size += f.size
			isBest = isBest || saves.IsBest(f.path)
		}
		use := diskbudget.Run
		if hasNewest[isBest] {
			use = diskbudget.Copy
			older += size
		}
		hasNewest[isBest] = true
		isWanted := (isBest || !isPaused) && (use == diskbudget.Run || older <= maxOlder)
		fits := isWanted && (k.Budget == nil || k.Budget.Claim(ctx, use, size) <= 0)
		for _, f := range unit {
			if err := errors.Join(ctx.Err(), k.place(ctx, f, staged+f.path, fits)); err != nil {
				return err
			}
		}
	}
	if err := layout.HandOver(staged, k.user); err != nil {
		return err
	}
	return os.Rename(staged, target)
}

// place copies a file if it fits, and otherwise leaves a text that says why there is no copy.
func (k keeper) place(ctx context.Context, f *outsideFile, to string, fits bool) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	if fits && !f.isShared {
		err := k.copy(f, to)
		if err == nil {
			return os.Chtimes(to, f.modified, f.modified)
		}
		k.Logger.InfoContext(ctx, "failed to copy a checkpoint from outside a run directory", "path", f.path, "error", errors.Join(err, os.RemoveAll(to)))
	}
	suffix := runs.NotCopied
	why := message.New("saved.not_copied", "path", f.path, "node", k.NodeName)
	if f.isShared {
		suffix = runs.Overwritten
		why = message.New("saved.overwritten", "path", f.path, "node", k.NodeName)
	}
	return errors.Join(os.WriteFile(to+suffix, []byte(why.String()+"\n"), 0o644), os.Chtimes(to+suffix, f.modified, f.modified))
}

// copy copies the version of a file that find has seen.
func (k keeper) copy(f *outsideFile, to string) error {
	var in *os.File
	err := k.user.Try(func() (err error) {
		in, err = os.OpenFile(f.path, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
		return err
	})
	if err != nil {
		return err
	}
	defer in.Close()
	if saves.Check(f.path, in, f.size) == saves.Torn {
		return io.ErrUnexpectedEOF
	}
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = io.CopyN(out, in, f.size) // by copy_file_range, which shares blocks where that is possible
	var st unix.Stat_t
	if unix.Fstat(int(in.Fd()), &st) != nil || st.Ino != f.inode || !time.Unix(st.Mtim.Unix()).Equal(f.modified) {
		f.isShared = true
		err = runs.ErrChanged
	}
	return errors.Join(err, out.Close())
}
