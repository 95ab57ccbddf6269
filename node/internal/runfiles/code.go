package runfiles

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/runaccess"
)

// BringCode implements worker.Earlier.
func (j Inputs) BringCode(ctx context.Context, user, digest string, root *os.Root) error {
	code, err := j.Gate.ForJob(user).Code(ctx, digest)
	if err != nil {
		return err
	}
	snapshot, _, err := code.Describe(ctx)
	if err != nil {
		return err
	}
	for _, f := range snapshot.Files {
		if err := writeShipped(ctx, code, f, root); err != nil {
			return err
		}
	}
	list, _ := json.Marshal(snapshot) // it was JSON
	return errors.Join(root.MkdirAll(path.Dir(codepath.List), 0o755), root.WriteFile(codepath.List, list, 0o644),
		root.Chtimes(codepath.List, fsm.CodeTime(), fsm.CodeTime()))
}

// writeShipped writes one file as unpacking the snapshot would. Links that lead out are only in the
// list.
func writeShipped(ctx context.Context, code *runaccess.Code, f api.CodeFile, root *os.Root) error {
	if f.Path == codepath.List || (f.Link != "" && codepath.LeadsOut(f.Path, f.Link)) {
		return nil
	}
	if err := root.MkdirAll(path.Dir(f.Path), 0o755); err != nil {
		return err
	}
	if f.Link != "" {
		return root.Symlink(f.Link, f.Path)
	}
	content, err := code.Open(ctx, f)
	if err != nil {
		return err
	}
	defer content.Close()
	mode := fs.FileMode(0o644)
	if f.Executable {
		mode = 0o755
	}
	to, err := root.OpenFile(f.Path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.MultiWriter(to, archive.ProgressWriter{Ctx: ctx}), content)
	return errors.Join(err, to.Close(), root.Chtimes(f.Path, fsm.CodeTime(), fsm.CodeTime()))
}
