package runfiles

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/runaccess"
)

// mostOfARun is the maximum number of bytes copied when all files of a run are requested.
const mostOfARun = 20 << 30

// Inputs copies files of earlier runs into a new run, with the read access of the new run's owner.
type Inputs struct{ Gate *runaccess.Gate }

// Bring implements worker.Earlier.
func (j Inputs) Bring(ctx context.Context, user string, of *fsm.Attempt, from string, root *os.Root, name string) error {
	files := j.Gate.ForJob(user)
	if target, err := files.Resolve(ctx, runs.Of(of), from); err == nil { // Bring reports any error
		from = target
	}
	return earlierFiles{files}.Bring(ctx, of, from, root, name)
}

// earlierFiles copies files that earlier runs wrote into runs on this machine.
type earlierFiles struct{ runs runaccess.Source }

// Bring copies a file, or the files below a directory that the source does not deny. A directory
// gets the files of all machines of the attempt.
func (e earlierFiles) Bring(ctx context.Context, of *fsm.Attempt, from string, root *os.Root, name string) error {
	err := fs.ErrNotExist
	if from != "." { // "." means all files
		err = e.copy(ctx, runs.Of(of), from, root, name)
	}
	if err == nil || errors.Is(err, archive.ErrWrite) || errors.Is(err, runaccess.ErrDenied) || ctx.Err() != nil {
		return err
	}
	found := false // from may be a directory
	room := int64(mostOfARun)
	for page, lerr := range runaccess.ListRanks(ctx, e.runs, of, 1000) {
		if lerr != nil {
			return lerr
		}
		run := runs.OfRank(of, page.Rank)
		if from != "." { // copying a missing file fails with its name
			page.Files = append(page.Missing, page.Files...)
		}
		for _, link := range page.Links {
			if !link.Dir {
				page.Files = append(page.Files, link.File)
			}
		}
		for _, x := range page.Files {
			rest, below := strings.CutPrefix(x.Path, from+"/")
			if from == "." {
				rest = x.Path
				below = !strings.HasPrefix(x.Path, runs.Records)
			}
			if !below {
				continue
			}
			room -= x.Size
			if from == "." && room < 0 {
				return fmt.Errorf("copy the files of an attempt: they exceed %d GiB", mostOfARun>>30)
			}
			found = true
			if err := e.copy(ctx, run, x.Path, root, path.Join(name, rest)); err != nil && !errors.Is(err, runaccess.ErrDenied) {
				return err
			}
		}
	}
	switch {
	case found:
		return nil
	case errors.Is(err, runs.ErrNotRegular):
		return fmt.Errorf("copy %s: %w", from, fs.ErrNotExist)
	}
	return err
}

// copy copies one file to a temporary name and renames it into place if the original has not
// changed.
func (e earlierFiles) copy(ctx context.Context, run runs.Ref, from string, root *os.Root, name string) error {
	file, err := e.runs.Open(ctx, run, from)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := root.MkdirAll(path.Dir(name), 0o755); err != nil {
		return fmt.Errorf("%w: %w", archive.ErrWrite, err)
	}
	part := name + ".part"
	to, err := root.Create(part)
	if err != nil {
		return fmt.Errorf("%w: %w", archive.ErrWrite, err)
	}
	n, err := io.Copy(io.MultiWriter(to, archive.ProgressWriter{Ctx: ctx}), file)
	if err = errors.Join(err, to.Close()); err == nil {
		err = e.unchanged(ctx, run, file, n)
	}
	if err == nil {
		err = errors.Join(root.Chtimes(part, fsm.CodeTime(), fsm.CodeTime()), root.Rename(part, name))
	}
	if err != nil {
		return errors.Join(fmt.Errorf("copy %s: %w", from, err), root.Remove(part))
	}
	return nil
}

// unchanged returns an error if the file, of which n bytes were copied, has changed since it was
// opened.
func (e earlierFiles) unchanged(ctx context.Context, run runs.Ref, file *runs.Reader, n int64) error {
	now, err := e.runs.Open(ctx, run, file.Path)
	if err != nil {
		return err
	}
	if n != file.Size || now.Size != file.Size || now.Version != file.Version || !now.Modified.Equal(file.Modified) {
		return errors.Join(runs.ErrChanged, now.Close())
	}
	return now.Close()
}
