//go:build full

package main

import (
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// smallKit creates the least that counts as a checkout of cvlab-kit. Its program lists ./data, and
// then downloads into it.
const smallKit = `mkdir -p "$0"/cvlabkit/core "$0"/cvlabkit/agent && cd "$0" && git init -q
	echo data/ >.gitignore
	touch cvlabkit/__init__.py cvlabkit/core/creator.py cvlabkit/agent/supervised.py
	echo 'import os; print("sees", *sorted(os.listdir("data")), "."); open("data/cifar", "w").write("x")' >main.py
	printf 'agent: supervised\nroot: ./data/pets\n' >config.yaml
	`

// A member's run of cvlab-kit finds what her terminal would find in ./data, and downloads only once.
func TestKitSeesTheDataOfItsCheckout(t *testing.T) {
	needs.Slow(t)
	needs.Program(t, "git", "git")
	needs.Program(t, "python3", "python3")
	if !isolated(t) {
		return
	}
	s := newSharedMachine(t, "ana")
	s.squashRoot()
	s.up(nil)
	ana := s.people["ana"]
	for name, c := range map[string]struct{ script, first, second string }{
		"ignored": {"mkdir -p data/pets && echo 1 >data/pets/a", "sees pets .", "sees cifar pets ."},
		"linked":  {"mkdir -p ../disk/pets && echo 1 >../disk/pets/a && ln -s ../disk data", "sees pets .", "sees cifar pets ."},
		"tracked": {"mkdir -p data/pets && echo 1 >data/pets/a && echo 1 >data/split && git add -f data/split", "sees pets split .", "pets split ."},
		"empty":   {"mkdir data", "sees .", "sees cifar ."},
		"missing": {"", "sees .", "sees cifar ."},
		"no-git":  {"rm -r .git && mkdir -p data/pets && echo 1 >data/pets/a", "sees pets .", "sees cifar pets ."},
	} {
		ana.dir = filepath.Join(ana.home, name)
		create := exec.CommandContext(t.Context(), "sh", "-ec", smallKit+c.script, ana.dir)
		create.Env = append(ana.env, "PATH=/usr/bin:/bin")
		create.SysProcAttr = &syscall.SysProcAttr{Credential: ana.as}
		create.Dir = "/"
		if out, err := create.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		for _, want := range []string{c.first, c.second} {
			if out, errs, code := ana.cvlab("run", "--follow", "config.yaml"); code != 0 || !strings.Contains(out, want) {
				t.Errorf("%s: exit code %d, want %q in\n%s%s", name, code, want, errs, out)
			}
		}
	}
}
