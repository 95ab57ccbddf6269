//go:build full

package accounts

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

func TestParseVariables(t *testing.T) {
	got := parseVariables("# A=1\n  export HF_HOME=\"/data/h f\"\nB='$HOME' # note\nC=a\\\nb\nno value\nD E=1\nCVLAB_TOKEN=x\nF=")
	if want := map[string]string{"HF_HOME": "/data/h f", "B": "$HOME", "C": "ab", "F": ""}; !maps.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestUnusableHomeIsReplaced(t *testing.T) {
	needs.Root(t)
	dir := t.TempDir()
	n := &hook.Node{Dirs: layout.New(dir + "/runs"), CheckMounts: func(context.Context, *account.Account, []executor.Mount) error { return nil }}
	user := account.Account{UID: 54321, GID: 54321}
	err := errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, 0o755), n.Dirs.MakeOwnDir(&user, ""),
		os.MkdirAll(dir+"/readonly/data", 0o755), os.Chmod(dir+"/readonly", 0o755))
	if err != nil {
		t.Fatal(err)
	}
	fetch := func(home string) hook.Result {
		res, err := New(n, nil).Fetch(t.Context(), hook.Request{Person: &account.Person{Account: user, Home: home}})
		if err != nil {
			t.Fatal(err)
		}
		return res
	}
	if res := fetch(n.Dirs.OwnDir(user.UID)); len(res.Notes)+len(res.Mounts)+len(res.Env) > 0 {
		t.Errorf("writable: %+v", res)
	}
	if res := fetch(dir + "/missing"); len(res.Notes) != 1 || len(res.Mounts) != 1 || res.Mounts[0].Target != dir+"/missing" {
		t.Errorf("missing: %+v", res)
	}
	if res := fetch(dir + "/readonly"); len(res.Notes) != 1 || len(res.Mounts) != 0 || res.Env["HOME"] == "" || !fsutil.IsDir(res.Env["HOME"]+"/data") {
		t.Errorf("read-only: %+v", res)
	}
}
