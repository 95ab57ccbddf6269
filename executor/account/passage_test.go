//go:build full

package account

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

func TestPassage(t *testing.T) {
	needs.Root(t)
	top := t.TempDir()
	setup := exec.Command("sh", "-ec", `umask 022; chmod 755 . ..
		mkdir -p home/.local/data open; echo inside | tee home/.local/data/file >open/file; echo secret >home/notes
		ln -s home/.local/data into; ln -s "$PWD/open" home/out; ln -s ../../into home/.local/around; chmod 700 home home/.local`)
	setup.Dir = top
	if out, err := setup.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for name, needed := range map[string]bool{"open": false, "home/.local/data": true, "into": true, "home/out": true, "home/.local/around": true} {
		dir := filepath.Join(top, name)
		user := &Account{UID: 30001, GID: 30001}
		var err error
		if user.Passage, err = user.FindPassage(dir); err != nil || (user.Passage != nil) != needed {
			t.Fatalf("%s: passage %+v, %v", name, user.Passage, err)
		}
		var read error
		if err := errors.Join(user.Do(func() { _, read = os.ReadFile(dir + "/file") }), read); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		var out bytes.Buffer
		c := exec.Command("sh", "-c", `cat "$0/file" "$(realpath "$0")/file" "$1/notes"; touch "$1/new" && echo created`, dir, top+"/home")
		c.Dir = "/"
		c.Stdout = &out
		if err := user.Run(c); err == nil || out.String() != "inside\ninside\n" {
			t.Errorf("%s: a process printed %q, %v", name, &out, err)
		}
	}
	info, err := os.Stat(top + "/home")
	if _, notes := os.Stat(top + "/home/notes"); err != nil || notes != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("the closed directory has changed for this process: %v, %v, %v", info, err, notes)
	}
}
