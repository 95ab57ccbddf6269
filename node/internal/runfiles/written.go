package runfiles

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/runaccess"
)

// WrittenFile is a file or link that an attempt has written into its data.
type WrittenFile struct {
	runs.File
	// Name is its path there.
	Name string
	Mode fs.FileMode
	// Link is the target of a symbolic link, or "".
	Link string
	run  runs.Ref
}

// ListWritten returns the files that w counts. The error wraps runs.ErrLost if some are gone for good,
// or were too many to keep.
func ListWritten(ctx context.Context, source runaccess.Source, a *fsm.Attempt, w fsm.Written) (found []WrittenFile, _ error) {
	for page, err := range runaccess.ListRanks(ctx, source, a, 1000) {
		if err != nil {
			return nil, err
		}
		add := func(f runs.File, link string) {
			name, ok := strings.CutPrefix(f.Path, runs.EscapePath(w.Kept)+"/")
			_, uncopied := runs.Uncopied(f.Path)
			isListed := !strings.Contains(name, "/")
			if w.Below != "" {
				isListed = strings.HasPrefix(name, runs.EscapePath(w.Below)+"/")
			}
			isOther := w.To != "" && (!isListed || uncopied != "")
			isOwnCode := w.Tree == "" && w.To == "" && places.IsCode(name)
			if ok && !isOther && !isOwnCode && !f.Input {
				found = append(found, WrittenFile{f, runs.UnescapePath(name), page.Modes[f.Path], link, runs.OfRank(a, page.Rank)})
			}
		}
		for _, f := range slices.Concat(page.Missing, page.Files) { // opening a missing one says why it is
			add(f, "")
		}
		for name, target := range page.Symlinks {
			add(runs.File{Path: name}, target)
		}
	}
	if len(found) < w.Files {
		return nil, message.Err("terminal.incomplete", "found", len(found), "count", w.Files, "experiment", a.Experiment).Because(runs.ErrLost)
	}
	return found, nil
}

// CopyTo writes the content of a file.
func (f WrittenFile) CopyTo(ctx context.Context, source runaccess.Source, to io.Writer) error {
	content, err := source.Open(ctx, f.run, f.Path)
	if err != nil {
		return err
	}
	n, err := io.Copy(to, content)
	if err == nil && n != f.Size {
		err = runs.ErrChanged
	}
	return errors.Join(err, content.Close())
}

// BringWritten implements worker.Earlier.
func (j Inputs) BringWritten(ctx context.Context, user string, of *fsm.Attempt, w fsm.Written, root *os.Root, dir string, wanted func(string) bool) error {
	earlier := earlierFiles{j.Gate.ForJob(user)}
	files, err := ListWritten(ctx, earlier.runs, of, w)
	if err != nil {
		return err
	}
	for _, f := range files {
		name := path.Join(dir, f.Name)
		if !wanted(name) {
			continue
		}
		if f.Link != "" {
			err = errors.Join(root.MkdirAll(path.Dir(name), 0o755), root.RemoveAll(name), root.Symlink(f.Link, name), dateLink(root, name))
		} else if err = earlier.copy(ctx, f.run, f.Path, root, name); err == nil && f.Mode&0o100 != 0 {
			err = root.Chmod(name, 0o755)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// dateLink sets a link's time to that of supplied files.
func dateLink(root *os.Root, name string) error {
	dir, err := root.Open(path.Dir(name))
	if err != nil {
		return err
	}
	defer dir.Close()
	at := unix.NsecToTimespec(fsm.CodeTime().UnixNano())
	return unix.UtimesNanoAt(int(dir.Fd()), path.Base(name), []unix.Timespec{at, at}, unix.AT_SYMLINK_NOFOLLOW)
}
