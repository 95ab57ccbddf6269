//go:build full

package accounts

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
)

// program writes an executable script.
func program(t *testing.T, path, text string) string {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte("#!/bin/sh\n"+text+"\n"), 0o755)); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestAServiceHasWhatItsAccountHasAtALogin(t *testing.T) {
	dir := t.TempDir()
	// A shell whose startup files print a greeting and prepend the user's tools to PATH.
	shell := program(t, dir+"/shell", `echo welcome; export PATH=/home/ana/miniconda3/bin:/usr/bin LANG=ko_KR.UTF-8 HIDDEN=login CVLAB_TOKEN=secret; shift; exec sh -c "$@"`)
	for k, v := range map[string]string{"INVOCATION_ID": "x", "SHELL": shell, "HOME": dir, "PATH": "/usr/sbin:/usr/bin", "HIDDEN": "unit"} {
		t.Setenv(k, v)
	}
	env := Login(t.Context(), slog.New(slog.DiscardHandler))
	for k, want := range map[string]string{
		"PATH": "/home/ana/miniconda3/bin:/usr/bin:/usr/sbin", "HOME": dir, "HIDDEN": "unit", "LANG": os.Getenv("LANG"), "CVLAB_TOKEN": "", "INVOCATION_ID": "",
	} {
		if k == "LANG" && want == "" {
			want = "ko_KR.UTF-8"
		}
		if env[k] != want {
			t.Errorf("%s=%q, want %q", k, env[k], want)
		}
	}
	if env["USER"] == "" || env["LOGNAME"] == "" {
		t.Errorf("no name of the account: USER=%q LOGNAME=%q", env["USER"], env["LOGNAME"])
	}
}

func TestALoginShellThatFailsCostsNoJob(t *testing.T) {
	t.Setenv("INVOCATION_ID", "x")
	t.Setenv("SHELL", program(t, t.TempDir()+"/shell", "exit 3"))
	t.Setenv("HOME", "")
	env := Login(t.Context(), slog.New(slog.DiscardHandler))
	if env["HOME"] == "" || env["PATH"] != os.Getenv("PATH") {
		t.Errorf("HOME=%q PATH=%q", env["HOME"], env["PATH"])
	}
}
