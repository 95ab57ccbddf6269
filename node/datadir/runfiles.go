package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
)

// runEntries are the entries of a data directory that hold the files of runs. They outlast the
// node's ID, but belong to one cluster: another one uses the same experiment IDs and tokens.
var runEntries = []string{"runs", "attempts", "archive", "metrics"}

// ownerFile holds the ID of the cluster to which runEntries belong.
const ownerFile = "runs.cluster"

// leftDir is where the runs of a cluster are while the machine is not its member.
func leftDir(dataDir, clusterID string) string {
	return filepath.Join(dataDir, "left-"+clusterID[:min(8, len(clusterID))])
}

// MarkRuns records to which cluster the runs in a data directory belong.
func MarkRuns(dataDir, clusterID string) error {
	return atomicfile.Write(filepath.Join(dataDir, ownerFile), []byte(clusterID+"\n"), 0o600)
}

// SelectRuns moves the runs of another cluster aside, and brings back those of an earlier
// membership in this one. With takeOver, the former stay unless they are in the way. An interrupted
// call can be repeated.
func SelectRuns(dataDir, clusterID string, takeOver bool) error {
	text, err := os.ReadFile(filepath.Join(dataDir, ownerFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	owner := strings.TrimSpace(string(text))
	left := leftDir(dataDir, clusterID)
	if owner == clusterID {
		return nil
	}
	if owner != "" && (!takeOver || hasEntries(left)) {
		if err := setRunsAside(dataDir, owner); err != nil {
			return err
		}
	}
	for _, name := range runEntries {
		from, to := filepath.Join(left, name), filepath.Join(dataDir, name)
		if !hasEntries(from) || hasEntries(to) {
			continue
		}
		_ = os.Remove(to) // empty or absent; otherwise the rename fails
		if err := atomicfile.Rename(from, to); err != nil {
			return err
		}
	}
	_ = os.Remove(left)                                                            // only if it is empty
	if err := os.MkdirAll(filepath.Join(dataDir, "attempts"), 0o700); err != nil { // the mark syncs it
		return err
	}
	err = MarkRuns(dataDir, clusterID)
	if owner == "" && errors.Is(err, syscall.ENOSPC) {
		return nil // a missing mark moves nothing, and the next start writes it
	}
	return err
}

// setRunsAside moves the runs of a cluster to its leftDir.
func setRunsAside(dataDir, clusterID string) error {
	left := leftDir(dataDir, clusterID)
	if err := atomicfile.MkdirAll(left, 0o700); err != nil {
		return err
	}
	for _, name := range runEntries {
		to := filepath.Join(left, name)
		if hasEntries(to) {
			to = fmt.Sprintf("%s-%d", to, time.Now().UnixNano())
		}
		if _, err := os.Lstat(filepath.Join(dataDir, name)); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		_ = os.Remove(to) // as in SelectRuns
		if err := atomicfile.Rename(filepath.Join(dataDir, name), to); err != nil {
			return err
		}
	}
	return MarkRuns(dataDir, "")
}

func hasEntries(dir string) bool {
	entries, err := os.ReadDir(dir)
	return len(entries) > 0 || (err != nil && !errors.Is(err, fs.ErrNotExist))
}
