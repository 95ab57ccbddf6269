package prepare

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

// resumeCopy describes the checkpoint at CVLAB_RESUME_FROM as the job received it.
type resumeCopy struct {
	Name string `json:"name"` // in ResumeDir
	// Listing is a digest of the paths, sizes and modification times of its files.
	Listing string `json:"listing"`
}

// describeCopy describes the checkpoint at a path. If that fails it returns the zero value, and the
// copy is never removed.
func describeCopy(at string) resumeCopy {
	name := filepath.Base(at)
	listing, err := sumListing(os.DirFS(filepath.Dir(filepath.Dir(at))), path.Join(ResumeDir, name))
	if err != nil {
		return resumeCopy{}
	}
	return resumeCopy{Name: name, Listing: listing}
}

func sumListing(run fs.FS, top string) (string, error) {
	sum := sha256.New()
	err := fs.WalkDir(run, top, func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := fs.Lstat(run, name)
		if err == nil {
			fmt.Fprintf(sum, "%q %d %d\n", name, info.Size(), info.ModTime().UnixNano())
		}
		return err
	})
	return hex.EncodeToString(sum.Sum(nil)), err
}

// dropCopy removes the checkpoint that an ended attempt resumed from, whose original is elsewhere.
// It stays if the job has published from its directory.
func (r *resumer) dropCopy(ctx context.Context, token fsm.Token) {
	v := r.replica.View()
	a := v.Attempt(token)
	if a == nil || a.Resumed == nil {
		return
	}
	if p := a.On(r.replica.ID()); p == nil || p.Open() {
		return
	}
	for _, k := range v.Checkpoints(a.Experiment) {
		if k.Token == token && spec.Within(k.Path, ResumeDir) {
			return
		}
	}
	var note origin
	if !r.dirs.readNote(a.Experiment, a.Number, resumeFile, &note) || note.Copy.Name == "" {
		return
	}
	if err := note.Copy.removeIfUnchanged(r.dirs.RunDir(a.Experiment, a.Number)); err != nil {
		r.logger.InfoContext(ctx, "failed to remove the checkpoint copy that the attempt resumed from", "token", token.String(), "error", err)
	}
}

// removeIfUnchanged removes the copy from a run directory. If the job has changed any part of it,
// all of it is a result: new weights are of no use without the unchanged files beside them.
func (c resumeCopy) removeIfUnchanged(dir string) error {
	run, err := os.OpenRoot(dir + onlyDir)
	if err != nil {
		return err
	}
	defer run.Close()
	if info, err := run.Lstat(ResumeDir); err != nil || !info.IsDir() {
		return err
	}
	name := path.Join(ResumeDir, c.Name)
	if listing, err := sumListing(run.FS(), name); err != nil || listing != c.Listing {
		return err
	}
	if err := run.RemoveAll(name); err != nil {
		return err
	}
	_ = run.Remove(ResumeDir) // fails if the job has saved files there
	return nil
}
