package layer

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor"
)

// File is a file or symbolic link in the layer of an ended job.
type File struct {
	Real string // where it is now
	Name string // its path in the tree
	Size int64
	// MayBeCopy is set if the job may not have written it. Opening a file for writing copies it
	// with its modification time, and a link may have been created again with the same target.
	MayBeCopy bool
}

// Written returns the files in the layer whose directory is dir. After an error, it returns those
// that it has found.
func Written(dir string) (files []File, err error) {
	parts, _ := os.ReadDir(dir)                            // the job may have had no layer
	relinked := executor.Relinked(filepath.Join(dir, "0")) // the top part records those of all
	for _, part := range parts {
		found, partErr := writtenToPart(filepath.Join(dir, part.Name()), relinked)
		files, err = append(files, found...), errors.Join(err, partErr)
	}
	return files, err
}

func writtenToPart(dir string, relinked map[string]string) (files []File, _ error) {
	at, _ := os.ReadFile(filepath.Join(dir, pathFile)) // lost only in a power cut
	created, statErr := os.Stat(filepath.Join(dir, pathFile))
	upper := filepath.Join(dir, executor.LayerUpper)
	err := filepath.WalkDir(upper, func(file string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) { // an interrupted start
			return nil
		}
		if err != nil {
			return err
		}
		if d.IsDir() && os.Geteuid() != 0 { // the job may have taken away the permission to move files
			return os.Chmod(file, 0o700)
		}
		isLink := d.Type() == fs.ModeSymlink
		if !d.Type().IsRegular() && !isLink {
			return nil
		}
		if _, err := unix.Lgetxattr(file, "trusted.overlay.metacopy", nil); err == nil {
			return nil // its content is still in the dataset
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		isNewer := statErr == nil && info.ModTime().After(created.ModTime())
		name := path.Join(string(at), file[len(upper)+1:])
		if want, found := relinked[name]; found && isLink {
			if target, err := os.Readlink(file); err == nil && target == want {
				return nil
			}
		}
		files = append(files, File{Real: file, Name: name, Size: info.Size(), MayBeCopy: isLink || !isNewer})
		return nil
	})
	return files, err
}
