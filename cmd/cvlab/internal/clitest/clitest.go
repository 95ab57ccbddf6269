// Package clitest provides fixtures for the tests of the command line.
package clitest

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// AtHome sets up a temporary home directory with no settings, and returns a function that writes
// files under it.
func AtHome(t *testing.T) (write func(file, text string) string) {
	t.Helper()
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("XDG_CONFIG_HOME", filepath.Join(home, ".config"))
	t.Setenv("XDG_DATA_HOME", filepath.Join(home, ".local", "share"))
	for _, name := range []string{"CVLAB_SERVER_URL", "CVLAB_TOKEN", "CVLAB_DATA_DIR", "CVLAB_DEVICE_ID", "CVLAB_JOIN_TOKEN"} {
		t.Setenv(name, "")
	}
	return func(file, text string) string {
		t.Helper()
		path := filepath.Join(home, file)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
}

// GitTree creates a repository whose working tree has modified, deleted, untracked and ignored
// files, symlinks and a nested repository.
func GitTree(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	git := func(in string, args ...string) {
		t.Helper()
		c := exec.Command("git", append([]string{"-c", "user.name=a", "-c", "user.email=a@b", "-c", "init.defaultBranch=main", "-C", in}, args...)...)
		if out, err := c.CombinedOutput(); err != nil {
			t.Fatalf("git %v: %v\n%s", args, err, out)
		}
	}
	write := func(name, text string, mode os.FileMode) {
		t.Helper()
		at := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(at), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(at, []byte(text), mode); err != nil {
			t.Fatal(err)
		}
	}
	git(dir, "init", "-q")
	write(".gitignore", "data/\n*.pt\n", 0o644)
	write("train.py", "print(1)\n", 0o644)
	write("run.sh", "#!/bin/sh\ncat train.py\n", 0o755)
	write("deleted.py", "x\n", 0o644)
	write("한글 name.txt", "x", 0o644)
	git(dir, "add", ".")
	git(dir, "commit", "-qm", "first")
	write("train.py", "print(2)\n", 0o644)
	write("new.py", "x\n", 0o644)
	write("data/big.bin", "x", 0o644)
	write("model.pt", "x", 0o644)
	write("inner/lib.py", "x", 0o644)
	git(filepath.Join(dir, "inner"), "init", "-q")
	for link, to := range map[string]string{"latest.py": "train.py", "mnt": "/mnt/data"} {
		if err := os.Symlink(to, filepath.Join(dir, link)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Remove(filepath.Join(dir, "deleted.py")); err != nil {
		t.Fatal(err)
	}
	return dir
}
