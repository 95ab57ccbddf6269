package runs

import (
	"path"
	"strconv"
	"strings"
)

const backupPrefix = "cvlab-backup-"

// BackupPath returns where an attempt keeps its copy of a file from outside the run directory.
func BackupPath(attempt int, original string) string {
	return path.Join(backupPrefix+strconv.Itoa(attempt), original)
}

// IsBackup reports whether a path of a run is such a copy, or a directory of them. A copy is no
// save of its attempt, is not inherited, and is private, because its original may be. The same
// holds for the files from an environment's layer.
func IsBackup(name string) bool {
	return strings.HasPrefix(name, backupPrefix) || strings.HasPrefix(name, EnvironmentWrites)
}
