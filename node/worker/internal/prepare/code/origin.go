package code

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// enterCopy makes the copy at into stand in for the original tree: the command starts in the same
// subdirectory, and absolute paths of shipped files lead to the copy.
func enterCopy(o hook.Request, res *hook.Result, origin pathref.Origin, into string) error {
	for _, name := range []string{spec.ConfigFile, spec.JSONFile} {
		if err := relocateFile(filepath.Join(filepath.Dir(into), name), origin, o.Visible(into)); err != nil {
			return fmt.Errorf("point the config at the shipped code: %w", err)
		}
	}
	res.Argv, _ = origin.RelocateWords(o.Job.Argv, into)
	given := hook.EnvMap(o.Job.Env)
	env := res.Env
	for name := range o.OwnVariables() {
		if value, set := given[name]; set {
			env[name], _ = origin.Relocate(name+"=", value, into)
		}
	}
	if len(origin.Roots) > 0 {
		env["CVLAB_CODE_ORIGIN"] = strings.Join(origin.Roots, "\n") // for cvlab_hooks/imports.py
	}
	env[hook.CodeRootVariable], env["CVLAB_CODE_DIR"] = into, into
	if !o.Spec.NeedsKit() {
		if err := makeStart(into, origin.Start); err != nil {
			return fmt.Errorf("create the start directory %s in the shipped code: %w", origin.Start, err)
		}
		res.Dir = filepath.Join(into, origin.Start)
		env["CVLAB_CODE_DIR"] = res.Dir
	}
	return nil
}

// makeStart creates the start directory. It fails if a link leads out of the copy, because the
// node writes into that directory with its own permissions.
func makeStart(into, start string) error {
	if start == "" {
		return nil
	}
	root, err := os.OpenRoot(into)
	if err != nil {
		return err
	}
	defer root.Close()
	if err := root.MkdirAll(start, 0o755); err != nil {
		return err
	}
	_, err = root.Stat(start + layout.OnlyDir)
	return err
}

// originOf returns the origin of another attempt's code. It is empty if that cannot be read.
func (e *EarlierHook) originOf(ctx context.Context, a *fsm.Attempt) pathref.Origin {
	_, s := e.Replica.SpecOf(a.Token)
	if s == nil || s.Code == "" || e.Code == nil {
		return pathref.Origin{}
	}
	file, err := e.Code.File(ctx, s.Code, codepath.List)
	if err != nil {
		return pathref.Origin{}
	}
	defer file.Close()
	var list codeList
	if json.NewDecoder(file).Decode(&list) != nil {
		return pathref.Origin{}
	}
	return list.origin()
}

func relocateFile(name string, origin pathref.Origin, to string) error {
	text, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if moved, _ := origin.Relocate("", string(text), to); moved != string(text) {
		return os.WriteFile(name, []byte(moved), 0o644)
	}
	return nil
}
