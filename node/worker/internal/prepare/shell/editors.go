package shell

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// editorMounts gives a run its own server directories of VS Code and its forks. They reuse any live
// server that such a directory names, even one outside the run, and no variable moves it.
// Extensions and settings stay shared. Only root mounts them, because a user namespace would
// disable sudo.
func (h *Hook) editorMounts(ctx context.Context, o hook.Request, home string) (list []executor.Mount) {
	if o.Person == nil || !filepath.IsAbs(home) {
		return nil
	}
	slot := sync.OnceValues(func() (string, error) { return h.leaseEditorDir(o) })
	for i, name := range []string{".vscode-server", ".vscode-server-insiders", ".vscodium-server", ".cursor-server", ".windsurf-server"} {
		var target string
		err := o.Person.Try(func() (err error) {
			if i == 0 && o.Spec.Interactive { // the first connection may come during this run
				_ = os.Mkdir(filepath.Join(home, name), 0o700) // checked below
			}
			target, err = filepath.EvalSymlinks(filepath.Join(home, name))
			return err
		})
		if err != nil {
			continue
		}
		own, err := slot()
		for _, m := range []executor.Mount{
			{Source: filepath.Join(own, name), Target: target},
			{Source: filepath.Join(target, "extensions"), Target: filepath.Join(target, "extensions")},
			{Source: filepath.Join(target, "data"), Target: filepath.Join(target, "data")},
		} {
			if err == nil {
				err = m.Validate()
			}
			if err == nil {
				err = o.Person.Try(func() error { return os.MkdirAll(m.Source, 0o700) })
			}
			if err != nil {
				h.Logger.InfoContext(ctx, "failed to prepare an editor's directory", "directory", m.Target, "error", err)
				break
			}
			m.NoFollow, m.Optional = true, true
			list = append(list, m)
		}
	}
	return list
}

// leaseEditorDir returns the first of a user's editor directories that no other attempt uses, so
// later runs find the server installed. A lease is a link that dangles once its attempt has ended.
// Interactive runs have their own directories, which a sweep therefore cannot occupy.
func (h *Hook) leaseEditorDir(o hook.Request) (string, error) {
	h.leasing.Lock()
	defer h.leasing.Unlock()
	own := layout.RealPath(h.Dirs.OwnDir(o.Person.UID))
	kind := "batch"
	if o.Spec.Interactive {
		kind = "interactive"
	}
	for n := 0; ; n++ {
		name := fmt.Sprintf("editor-%s-%d", kind, n)
		if lease := own + "." + name; !fsutil.IsDir(lease) {
			return filepath.Join(own, name), errors.Join(os.RemoveAll(lease), os.Symlink(o.StateDir, lease))
		}
	}
}
