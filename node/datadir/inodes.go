package datadir

import (
	"os"
	"path/filepath"
	"strconv"

	"github.com/deveronica/cvlab/executor/lib/diskbudget"
)

// Moving a data directory takes a few new files on its disk, which may have run out of inodes. A
// node therefore keeps some empty files.
const (
	spareDir    = "spare-inodes"
	spareInodes = 32
)

// ReserveInodes creates the spare files, unless inodes are short. The node works without them.
func ReserveInodes(dataDir string, meter diskbudget.Meter) {
	if d, err := meter.Measure(dataDir); err != nil || !d.FitsFiles(spareInodes) {
		return
	}
	_ = os.Mkdir(filepath.Join(dataDir, spareDir), 0o700)
	for i := range spareInodes {
		_ = os.WriteFile(filepath.Join(dataDir, spareDir, strconv.Itoa(i)), nil, 0o600)
	}
}

// ReleaseInodes deletes up to half of the spare files. The rest is for when the node has stopped,
// since it may use up these.
func ReleaseInodes(dataDir string) {
	root, err := os.OpenRoot(dataDir) // it may belong to another account
	if err != nil {
		return
	}
	defer root.Close()
	for i, released := 0, 0; i < spareInodes && released < spareInodes/2; i++ {
		if root.Remove(filepath.Join(spareDir, strconv.Itoa(i))) == nil {
			released++
		}
	}
}
