package publish

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/internal/rundir"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// keptDir returns the directory of a published checkpoint's hard links, relative to the attempt's
// records directory.
func keptDir(seq uint64) string { return rundir.KeptMark + strconv.FormatUint(seq, 10) }

// KeptPath returns the path of a published checkpoint's file among the files of its run. name is
// the path in the manifest.
func KeptPath(seq uint64, name string) string { return path.Join(runs.Records, keptDir(seq), name) }

// ManifestPath returns the path of a published checkpoint's manifest among the files of its run.
func ManifestPath(seq uint64) string { return path.Join(runs.Records, manifestFile(seq)) }

func manifestFile(seq uint64) string { return fmt.Sprintf("checkpoint-%d.json", seq) }

// SeqOf returns the number of the checkpoint whose manifest has a path, or 0.
func SeqOf(name string) uint64 {
	number, found := strings.CutPrefix(name, runs.Records+"/checkpoint-")
	if !found {
		return 0
	}
	seq, _ := strconv.ParseUint(strings.TrimSuffix(number, ".json"), 10, 64)
	return seq
}

// Content returns how the store names a file. The digest is zero in manifests of version 1.
func (f ManifestFile) Content() store.Content {
	return store.Content{Digest: f.Digest, Size: int64(f.Size), List: f.List}
}

// Hold keeps the hard links of a checkpoint, if they still exist, from being removed until release
// is called. records is the directory of the attempt's records.
func Hold(records string, seq uint64) (release func()) {
	dir, err := os.Open(filepath.Join(records, keptDir(seq)))
	if err != nil {
		return func() {}
	}
	_ = unix.Flock(int(dir.Fd()), unix.LOCK_SH|unix.LOCK_NB) // fails only during their removal
	return func() { dir.Close() }
}
