package resume

import (
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
)

// carriedBackups is how many records of copies are passed on to the next attempt.
const carriedBackups = 256

// Backup is the copy of an outside file that was made before an attempt.
type Backup struct {
	Original string
	Modified time.Time
	Attempt  int
	Evidence Evidence
}

// Path returns the name of the copy among the files of its attempt.
func (b Backup) Path() string { return runs.BackupPath(b.Attempt, b.Original) }

// Fetch returns the command that downloads the copy.
func (b Backup) Fetch(experiment uint64) string {
	return fmt.Sprintf("cvlab get %d %s --attempt %d", experiment, cmdline.ShellWord(b.Path()), b.Attempt)
}

// IsOf reports whether the original still has the version that was copied.
func (b Backup) IsOf(original fs.FileInfo) bool { return b.Modified.Equal(original.ModTime()) }

// AddBackup records a copy.
func (f *Facts) AddBackup(b Backup) {
	f.add(Fact{Kind: kindBackup, Earlier: true, Name: b.Original, Modified: b.Modified, Attempt: b.Attempt, Evidence: b.Evidence})
}

// Backups returns the copies of this attempt and the earlier ones, oldest first.
func (f *Facts) Backups() (list []Backup) {
	for _, fact := range f.of(kindBackup, true) {
		list = append(list, Backup{Original: fact.Name, Modified: fact.Modified, Attempt: fact.Attempt, Evidence: fact.Evidence})
	}
	return list
}

func (f *Facts) hasBackup(file File) bool {
	return slices.ContainsFunc(f.others, func(b Fact) bool {
		return b.Kind == kindBackup && b.Name == file.Path && b.Modified.Equal(file.Modified())
	})
}
