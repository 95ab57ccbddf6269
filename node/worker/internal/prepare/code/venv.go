package code

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// projectVenv is where scripts expect the environment of a uv project.
const projectVenv = ".venv"

// provideVenv tells uv where to install the dependencies of shipped code. They can be many GB and
// are not results, so they are outside the run directory. uv points the environment at the calling
// run's copy of the code, so concurrent runs cannot share one: each leases an environment from a
// pool, and later runs of the same code reuse it.
func (c *Hook) provideVenv(o hook.Request, res *hook.Result, into string) error {
	if o.Spec.Env["UV_PROJECT_ENVIRONMENT"] != "" {
		return nil
	}
	dir := c.store.Home(o.Spec.Code)
	name := layout.InstalledDir
	if as := o.Job.Account; as != nil {
		dir = filepath.Join(c.Dirs.OwnDir(as.UID), layout.InstalledDir)
		name = o.Spec.Code
	}
	n, err := c.store.lease(o.Spec.Code, o.Attempt.Token, c.Replica.Ended)
	if err != nil {
		return fmt.Errorf("reserve an environment for uv: %w", err)
	}
	venv := filepath.Join(dir, name+"."+strconv.Itoa(n))
	res.Set("UV_PROJECT_ENVIRONMENT", venv)
	res.Declare(places.Temporary, venv)
	if _, err := os.Lstat(filepath.Join(into, "uv.lock")); err != nil {
		return nil
	}
	// For scripts that call uv sync and then .venv/bin/python.
	if err := os.Symlink(venv, filepath.Join(into, projectVenv)); err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("link the environment for uv: %w", err)
	}
	return nil
}

// leasePrefix begins the name of a file that holds the token of an environment's user. Leases are
// files because runs outlive the daemon.
const leasePrefix = "lease."

// lease returns the lowest number of an environment that no other open attempt uses.
func (s *codeStore) lease(digest string, token fsm.Token, ended func(fsm.Token) bool) (int, error) {
	defer s.Lock(digest)()
	for n := 0; ; n++ {
		name := filepath.Join(s.Home(digest), leasePrefix+strconv.Itoa(n))
		if holder, held := leaseHolder(name); !held || holder == token || ended(holder) {
			return n, os.WriteFile(name, []byte(token.String()), 0o600)
		}
	}
}

func leaseHolder(name string) (fsm.Token, bool) {
	text, err := os.ReadFile(name)
	if err != nil {
		return fsm.Token{}, false
	}
	token, err := fsm.ParseToken(string(text))
	return token, err == nil
}

// releaseVenv frees the environment of an attempt that has exited, before the replica knows that.
func (c *Hook) releaseVenv(digest string, token fsm.Token) {
	defer c.store.Lock(digest)()
	entries, _ := os.ReadDir(c.store.Home(digest)) // a remaining lease ends with its attempt
	for _, e := range entries {
		name := filepath.Join(c.store.Home(digest), e.Name())
		if !strings.HasPrefix(e.Name(), leasePrefix) {
			continue
		}
		if holder, held := leaseHolder(name); held && holder == token {
			_ = os.Remove(name)
		}
	}
}

// dropInstalled deletes what was installed for people's code that nobody needs any more.
func (c *Hook) dropInstalled(needed func(digest string) bool) error {
	people, err := filepath.Glob(filepath.Join(c.Dirs.OwnDir(0), "..", "*")) // the pattern is right
	for _, dir := range people {
		err = errors.Join(err, dropUnneeded(dir, layout.InstalledDir, needed))
	}
	return err
}

// dropUnneeded deletes entries of a directory below top that are named for the digests of code.
// Whatever its owner puts there, nothing outside of top is deleted.
func dropUnneeded(top, below string, needed func(digest string) bool) (err error) {
	root, openErr := os.OpenRoot(top + layout.OnlyDir)
	if openErr != nil {
		return nil //nolint:nilerr // it has nothing
	}
	var entries []fs.DirEntry
	if dir, openErr := root.Open(below + layout.OnlyDir); openErr == nil { // most have none
		entries, _ = dir.ReadDir(-1) // the rest is found the next time
		err = dir.Close()
	}
	for _, e := range entries {
		if digest, _, _ := strings.Cut(e.Name(), "."); !needed(digest) {
			err = errors.Join(err, root.RemoveAll(below+"/"+e.Name()))
		}
	}
	return errors.Join(err, root.Close())
}
