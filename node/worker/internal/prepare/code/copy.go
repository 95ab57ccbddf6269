package code

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

// codeList is the part of codepath.List that this package reads.
type codeList struct {
	Commit string     `json:"commit"`
	Files  []codeFile `json:"files"`
}

type codeFile struct {
	Path     string `json:"path"`
	Link     string `json:"link"`
	Modified int64  `json:"modified"`
}

func (l codeList) origin() pathref.Origin {
	return pathref.ReadOrigin(l.Files, func(f codeFile) (string, string) { return f.Path, f.Link })
}

func readCodeList(dir string) (codeList, error) {
	var list codeList
	text, err := os.ReadFile(filepath.Join(dir, filepath.FromSlash(codepath.List)))
	if err == nil {
		err = json.Unmarshal(text, &list)
	}
	if err != nil {
		return list, fmt.Errorf("read the file list of the shipped code: %w", err)
	}
	return list, nil
}

// complete makes a copy of a tree match its owner's directory by adding empty directories, git
// data, times, and symlinks that point outside the tree, such as data -> /mnt/data. The run belongs to the
// user, so it may follow them.
func complete(dir string, reach reach) error {
	list, err := readCodeList(dir)
	if err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	for _, f := range list.Files {
		beside, isBeside := strings.CutPrefix(f.Path, codepath.BesideDir+"/")
		inside, isInside := strings.CutPrefix(f.Path, codepath.InsideDir+"/")
		switch {
		case path.Dir(f.Path) == codepath.OriginDir, path.Dir(f.Path) == codepath.AboveDir:
		case isBeside && !strings.Contains(beside, "/") && path.IsAbs(f.Link):
			err = linkBeside(filepath.Join(filepath.Dir(dir), beside), f.Link, reach)
		case isInside && path.IsAbs(f.Link):
			var to string
			if to, err = reach(f.Link); err == nil && to != "" {
				err = linkIn(root, inside, to)
			}
		case f.Link != "" && codepath.LeadsOut(f.Path, f.Link):
			err = linkIn(root, f.Path, f.Link)
		case path.Base(f.Path) == codepath.EmptyFile:
			err = root.Remove(f.Path)
		case f.Modified != 0 && f.Link == "":
			err = root.Chtimes(f.Path, fsm.CodeTimeAt(f.Modified), fsm.CodeTimeAt(f.Modified))
		}
		if err != nil {
			return err
		}
	}
	if _, err := root.Lstat(codepath.GitDir); err != nil {
		return nil
	}
	return root.Rename(codepath.GitDir, ".git")
}

// Prestart updates the file times in the git index of a run's copy. Otherwise git would try to
// read the old content of every file, which is not available here. The repository can configure
// programs for git to start, so git runs under the run's account.
func (*Hook) Prestart(ctx context.Context, o hook.Request) (hook.Result, error) {
	job := &o.Job
	dir := hook.EnvMap(job.Env)[hook.CodeRootVariable]
	index := filepath.Join(dir, ".git", "index")
	if o.Spec.Code == "" || job.Account.Try(func() error { _, err := os.Lstat(index); return err }) != nil {
		return hook.Result{}, nil
	}
	c := exec.CommandContext(ctx, "git", "-C", dir, "-c", "safe.directory=*", "-c", "core.fsmonitor=false", "update-index", "-q", "--refresh")
	c.Env = job.Env
	if job.Account.Start(c) == nil {
		_ = c.Wait() // exits with 1 if a file was changed
	} // without git, nothing reads the index
	return hook.Result{}, job.Account.Try(func() error { return os.Chtimes(index, fsm.CodeTime(), fsm.CodeTime()) })
}

func linkIn(root *os.Root, name, to string) error {
	return errors.Join(root.MkdirAll(path.Dir(name), 0o755), root.Symlink(to, name))
}
