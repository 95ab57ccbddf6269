package prepare

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/fsm"
)

// codeList is what is read here of CodeList.
type codeList struct {
	Commit string `json:"commit"`
	Files  []struct {
		Path string `json:"path"`
		Link string `json:"link"`
	} `json:"files"`
}

func readCodeList(dir string) (codeList, error) {
	var list codeList
	text, err := os.ReadFile(filepath.Join(dir, filepath.FromSlash(CodeList)))
	if err == nil {
		err = json.Unmarshal(text, &list)
	}
	if err != nil {
		return list, fmt.Errorf("read the file list of the shipped code: %w", err)
	}
	return list, nil
}

// removeLinks takes the links out of a copy, and out of the run directory beside it, that were made for it.
func (l codeList) removeLinks(run, copied *os.Root) {
	for _, f := range l.Files {
		in, at := copied, strings.TrimPrefix(f.Path, fsm.CodeInsideDir+"/")
		if name, beside := strings.CutPrefix(f.Path, fsm.CodeBesideDir+"/"); beside {
			in, at = run, path.Base(name)
		}
		if info, err := in.Lstat(at); f.Link != "" && err == nil && info.Mode()&fs.ModeSymlink != 0 {
			_ = in.Remove(at) // else it is listed as a link
		}
	}
}

// complete turns a copy of a tree into the directory that its owner has: with the links that lead out of it, such as data -> /mnt/data, since
// the run is the user's own and may go there, with empty directories, and with git.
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
		beside, isBeside := strings.CutPrefix(f.Path, fsm.CodeBesideDir+"/")
		inside, isInside := strings.CutPrefix(f.Path, fsm.CodeInsideDir+"/")
		switch {
		case isBeside && !strings.Contains(beside, "/") && path.IsAbs(f.Link):
			err = linkBeside(filepath.Join(filepath.Dir(dir), beside), f.Link, reach)
		case isInside && path.IsAbs(f.Link):
			var to string
			if to, err = reach(f.Link); err == nil {
				err = linkIn(root, inside, to)
			}
		case f.Link != "" && fsm.LeadsOut(f.Path, f.Link):
			err = linkIn(root, f.Path, f.Link)
		case path.Base(f.Path) == fsm.CodeEmptyFile:
			err = root.Remove(f.Path)
		}
		if err != nil {
			return err
		}
	}
	if _, err := root.Lstat(fsm.CodeGitDir); err != nil {
		return nil
	}
	return root.Rename(fsm.CodeGitDir, ".git")
}

// refreshGit tells git's index the times of the files in a run's copy. Without them git would want to read the old content of all of them, which is
// not here. What the index belongs to may name programs for git to start, so they get the rights of the run.
func refreshGit(ctx context.Context, o Request, res *Result) error {
	job := &res.Job
	dir := asMap(job.Env)["CVLAB_CODE_DIR"]
	index := filepath.Join(dir, ".git", "index")
	if o.Spec.Code == "" || asPerson(job.Account, func() error { _, err := os.Lstat(index); return err }) != nil {
		return nil
	}
	c := exec.CommandContext(ctx, "git", "-C", dir, "-c", "safe.directory=*", "-c", "core.fsmonitor=false", "update-index", "-q", "--refresh")
	c.Env = job.Env
	if job.Account.Start(c) == nil {
		_ = c.Wait() // it ends with 1 where a file was changed
	} // a machine without git has nobody who would ask
	return asPerson(job.Account, func() error { return os.Chtimes(index, fsm.CodeTime(), fsm.CodeTime()) })
}

func linkIn(root *os.Root, name, to string) error {
	return errors.Join(root.MkdirAll(path.Dir(name), 0o755), root.Symlink(to, name))
}

// linkBeside makes a link in the run directory, which is what lies above the copy. What a run has there by itself stays.
func linkBeside(at, to string, reach reach) error {
	to, err := reach(to)
	if err != nil {
		return err
	}
	if err := os.Symlink(to, at); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// reach gives where a link leads on this machine.
type reach func(to string) (string, error)

// reachAs is reach for an account, nil for the node's own. A directory for data that is not here is made once for all its runs, so that what one of
// them downloads is there for the others.
func (l *Layout) reachAs(as *account.Account) reach {
	return func(to string) (string, error) {
		there := asPerson(as, func() error { _, err := os.Stat(to); return err }) == nil
		if there || !path.IsAbs(to) || !fsm.IsDataName(path.Base(to)) {
			return to, nil
		}
		sum := sha256.Sum256([]byte(to))
		return l.dataFor(as, filepath.Join(l.dataDir(), path.Base(to)+"-"+hex.EncodeToString(sum[:4])))
	}
}
