package archive

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// keptMark is the name prefix of a directory in the records that holds hard links to the files of
// one published checkpoint. The links preserve the published content when the job replaces the
// files.
const keptMark = "kept-"

// keptDir returns the directory of a published checkpoint's hard links, relative to the attempt's
// records directory.
func keptDir(seq uint64) string { return keptMark + strconv.FormatUint(seq, 10) }

// KeptPath returns the path of a published checkpoint's file among the files of its run. name is
// the path in the manifest.
func KeptPath(seq uint64, name string) string { return path.Join(runs.Records, keptDir(seq), name) }

// ManifestPath returns the path of a published checkpoint's manifest among the files of its run.
func ManifestPath(seq uint64) string { return path.Join(runs.Records, manifestFile(seq)) }

func manifestFile(seq uint64) string { return fmt.Sprintf("checkpoint-%d.json", seq) }

// manifest is the manifest of a local checkpoint, with the current state of its files.
type manifest struct {
	Manifest

	seq  uint64
	at   time.Time // when it was written
	name string    // path of the manifest file
	// whole is set if the files can be read here as they were published, and kept if they have hard
	// links.
	whole, kept bool
}

// file returns the path under which a file of the checkpoint has its published content.
func (m *manifest) file(name string) string {
	if m.kept {
		return KeptPath(m.seq, name)
	}
	return name
}

// maxPublished is how many checkpoints of a run are considered. The state retains the same number.
const maxPublished = 8

// published returns the checkpoints that have manifests, newest first. The job itself declared
// their files complete.
func (rf *runFiles) published(run runs.Ref, t *tree) []manifest {
	var list []manifest
	for _, f := range t.files {
		number, ok := strings.CutPrefix(f.path, runs.Records+"/checkpoint-")
		seq, err := strconv.ParseUint(strings.TrimSuffix(number, ".json"), 10, 64)
		if ok && err == nil {
			list = append(list, manifest{seq: seq, at: time.Unix(f.id.mtime.Unix()), name: f.path})
		}
	}
	slices.SortFunc(list, func(a, b manifest) int { return cmp.Compare(b.seq, a.seq) })
	list = list[:min(len(list), maxPublished)]
	for i := range list {
		m := &list[i]
		if err := rf.readManifest(run, m); err != nil {
			rf.logger.Debug("a checkpoint's manifest cannot be read", "token", run.Token, "path", m.name, "error", err)
			continue
		}
		m.find(t)
	}
	return slices.DeleteFunc(list, func(m manifest) bool { return m.Path == "" })
}

func (rf *runFiles) readManifest(run runs.Ref, m *manifest) error {
	r, err := rf.openOwn(run, m.name)
	if err != nil {
		return err
	}
	defer r.Close()
	if err := json.NewDecoder(io.LimitReader(r, MaxManifest)).Decode(m); err != nil {
		return fmt.Errorf("read a manifest: %w", err)
	}
	return nil
}

// find checks whether a checkpoint's files still have their published content. A file modified
// after the manifest does not. If the timestamps are equal, a file that the job may have replaced
// does not count.
func (m *manifest) find(t *tree) {
	for _, m.kept = range []bool{true, false} {
		m.whole = len(m.Files) > 0
		for _, f := range m.Files {
			there, ok := t.file(m.file(f.Path))
			later := time.Unix(there.id.mtime.Unix()).Compare(m.at)
			m.whole = m.whole && ok && there.id.size == int64(f.Size) && (later < 0 || m.kept && later == 0)
		}
		if m.whole {
			return
		}
	}
}

// file looks up a file by path.
func (t *tree) file(name string) (found, bool) {
	i, ok := slices.BinarySearchFunc(t.files, name, func(f found, name string) int { return strings.Compare(f.path, name) })
	if !ok {
		return found{}, false
	}
	return t.files[i], true
}

// spare returns the files of the newest checkpoint that is complete in a copy. They stay in the
// copy until a newer checkpoint is complete there, because a run may replace its checkpoints faster
// than they are copied.
func (r *record) spare(published []manifest) map[string]bool {
	has := func(name string, size uint64) bool {
		e, ok := r.entry(name)
		return ok && !e.Dropped && e.Content.Size == int64(size)
	}
	for _, m := range published {
		if e, ok := r.entry(m.name); !ok || e.Dropped || len(m.Files) == 0 {
			continue
		}
		for _, kept := range []bool{true, false} {
			m.kept = kept
			files := map[string]bool{m.name: true}
			for _, f := range m.Files {
				if name := m.file(f.Path); has(name, f.Size) {
					files[name] = true
				}
			}
			if len(files) == len(m.Files)+1 {
				return files
			}
		}
	}
	return nil
}

// content returns the entries of the files that were hashed when they were published, so that
// copying need not hash them again.
func (t *tree) content() (known []store.Entry) {
	for _, m := range t.published {
		for _, f := range m.Files {
			there, ok := t.file(m.file(f.Path))
			if ok && m.whole && !f.Digest.IsZero() {
				known = append(known, store.Entry{Path: there.path, Stamp: there.id.hashAnyName(), Content: store.Content{Digest: f.Digest, Size: int64(f.Size), List: f.List}})
			}
		}
	}
	return known
}

// same finds the entry from an earlier read of a file, even if it was read through another hard
// link.
func (r *record) same(w wish) (store.Entry, bool) {
	if e, ok := r.entry(w.path); ok && e.Stamp == w.stamp {
		return e, true
	}
	if w.stamp != w.id.hashAnyName() {
		return store.Entry{}, false
	}
	i := slices.IndexFunc(r.entries, func(e store.Entry) bool { return e.Stamp == w.stamp && !e.Dropped })
	if i < 0 {
		return store.Entry{}, false
	}
	return r.entries[i], true
}

// keepStill prevents the worker from removing a checkpoint's hard links while it is copied. Call
// done afterward.
func (rf *runFiles) keepStill(run runs.Ref, m *manifest) (done func(), err error) {
	dir, err := os.Open(filepath.Join(rf.records(run.Token.String()), keptDir(m.seq)))
	if err == nil {
		err = unix.Flock(int(dir.Fd()), unix.LOCK_SH|unix.LOCK_NB)
	}
	if err != nil {
		dir.Close()
		return func() {}, fmt.Errorf("copy checkpoint %d of attempt %s: %w", m.seq, run.Token, err)
	}
	return func() { dir.Close() }, nil
}
