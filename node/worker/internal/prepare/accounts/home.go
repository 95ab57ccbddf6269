package accounts

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// Fetch gives an account without a writable home directory the one that it would have without an
// account. If possible, that appears at the usual path, so that ~ leads to the snapshots and
// datasets that are mounted below it.
func (a *Hook) Fetch(ctx context.Context, o hook.Request) (res hook.Result, _ error) {
	res.Declare(places.Machine, hook.EnvMap(o.Job.Env)["HOME"])
	user := o.Person
	if user == nil || o.Spec.Env["HOME"] != "" {
		return res, nil
	}
	own := filepath.Join(layout.RealPath(a.Dirs.OwnDir(user.UID)), "home")
	mount := executor.Mount{Source: own, NoFollow: true}
	writable := false
	err := user.Try(func() error {
		writable = fsutil.IsDir(user.Home) && unix.Faccessat(unix.AT_FDCWD, user.Home, unix.W_OK|unix.X_OK, unix.AT_EACCESS) == nil
		if writable {
			return nil
		}
		entries, err := os.ReadDir(user.Home)
		if filepath.IsAbs(user.Home) && len(entries) == 0 && (err == nil || errors.Is(err, fs.ErrNotExist)) {
			mount.Target = layout.RealPath(user.Home)
		}
		return linkEntries(user.Home, own, entries)
	})
	if err != nil {
		return res, hook.NotHere(fmt.Errorf("create a home directory for %s: %w", user.Name, err))
	}
	if writable {
		return res, nil
	}
	if mounts := []executor.Mount{mount}; mount.Validate() == nil && !o.InContainer() && a.TryMounts(ctx, user.Rights(), mounts) == nil {
		res.Mounts = mounts
	} else {
		res.Env = map[string]string{"HOME": own}
	}
	res.Declare(places.Machine, own)
	res.Notes = append(res.Notes, message.New("login.home_replaced", "home", user.Home, "node", a.NodeName, "directory", own))
	return res, nil
}

// linkEntries creates the directory own with links to the entries of a read-only home, except for
// the directories to which programs write.
func linkEntries(home, own string, entries []fs.DirEntry) error {
	err := os.MkdirAll(own, 0o700)
	for _, e := range entries {
		if !slices.Contains([]string{".cache", ".config", ".local"}, e.Name()) {
			_ = os.Symlink(filepath.Join(home, e.Name()), filepath.Join(own, e.Name())) // it may exist
		}
	}
	return err
}
