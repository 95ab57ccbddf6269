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

// keptMark begins the name of a directory of records in which the files of one published checkpoint have a second name. So they stay as
// they were published, whatever the job puts in their place.
const keptMark = "kept-"

// keptDir is where the files of a published checkpoint have their second names, below the directory of the attempt's records.
func keptDir(seq uint64) string { return keptMark + strconv.FormatUint(seq, 10) }

// KeptPath is what a file of a published checkpoint is called among the files of its run; path is the one in the manifest.
func KeptPath(seq uint64, name string) string { return path.Join(runs.Records, keptDir(seq), name) }

// ManifestPath is what the manifest of a published checkpoint is called among the files of its run.
func ManifestPath(seq uint64) string { return path.Join(runs.Records, manifestFile(seq)) }

func manifestFile(seq uint64) string { return fmt.Sprintf("checkpoint-%d.json", seq) }

// manifest is that of a checkpoint of this machine, with what became of its files.
type manifest struct {
	Manifest

	seq  uint64
	at   time.Time // when it was written
	name string    // of its own file
	// whole says that its files can be read here as they were published, and kept that they have second names.
	whole, kept bool
}

// file gives the name under which a file of the checkpoint is found with the content that was published.
func (m *manifest) file(name string) string {
	if m.kept {
		return KeptPath(m.seq, name)
	}
	return name
}

// maxPublished is how many checkpoints of a run are looked at, as many as the state remembers.
const maxPublished = 8

// published gives the checkpoints that have manifests, the newest first. Their files were whole by the job's own word.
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

// find looks whether the files of a checkpoint are still what was published. What was written to after its manifest is not, and where the
// clock of files cannot tell, a file that the job may have replaced does not count.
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

// file finds one by its path.
func (t *tree) file(name string) (found, bool) {
	i, ok := slices.BinarySearchFunc(t.files, name, func(f found, name string) int { return strings.Compare(f.path, name) })
	if !ok {
		return found{}, false
	}
	return t.files[i], true
}

// spare gives the files of the newest checkpoint that a copy has whole. They stay there until a newer one is whole there, too: a run may
// replace its checkpoints faster than they are copied.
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

// content gives the entries of the files that were read when they were published, so that their copy needs no second sum.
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

// same finds what was read of a file before, also under another of its names.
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

// keepStill keeps the worker from removing the second names of a checkpoint while it is copied. Call the result when done.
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
