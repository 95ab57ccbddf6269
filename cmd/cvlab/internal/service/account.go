//go:build linux

package service

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/datamove"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/systemd"
)

// account is a Unix account on whose behalf root acts.
type account struct {
	datamove.Owner
	name, home string
}

// accountOf converts the result of a lookup in package user.
func accountOf(u *user.User, err error) (account, error) {
	if err != nil {
		return account{}, err
	}
	uid, uerr := strconv.Atoi(u.Uid)
	gid, gerr := strconv.Atoi(u.Gid)
	return account{datamove.Owner{UID: uid, GID: gid}, u.Username, u.HomeDir}, errors.Join(uerr, gerr)
}

// invoker returns the ordinary account that ran this command through sudo.
func invoker() (account, bool) {
	name := os.Getenv("SUDO_USER")
	if name == "" || os.Geteuid() != 0 {
		return account{}, false
	}
	a, err := accountOf(user.Lookup(name))
	return a, err == nil && a.UID != 0
}

func (a account) runtimeDir() string { return filepath.Join("/run/user", strconv.Itoa(a.UID)) }

// command prepares a command that runs as the account. Root changes a home directory only this way,
// because it may be on NFS, and because its owner can put symlinks in it.
func (a account) command(ctx context.Context, words ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Dir = "/"
	cmd.Env = []string{"HOME=" + a.home, "PATH=" + os.Getenv("PATH"), "XDG_RUNTIME_DIR=" + a.runtimeDir()}
	if os.Geteuid() == 0 { // --print does not need root
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(a.UID), Gid: uint32(a.GID)}}
	}
	return cmd
}

// run runs a command as the account, with additional variables.
func (a account) run(ctx context.Context, env []string, words ...string) error {
	cmd := a.command(ctx, words...)
	cmd.Env = append(cmd.Env, env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("run %s as %s: %w %s", strings.Join(words, " "), a.name, err, strings.TrimSpace(string(out)))
	}
	return nil
}

// nodeFlags returns the node settings in the account's cvlab.yaml as flags.
func (a account) nodeFlags(ctx context.Context) (words []string, err error) {
	file := filepath.Join(a.home, ".config", "cvlab", "cvlab.yaml")
	text, err := a.command(ctx, "sh", "-c", `[ ! -e "$0" ] || cat "$0"`, file).Output()
	if err == nil {
		words, err = config.UserFlags(text)
	}
	if err != nil {
		return nil, fmt.Errorf("read the settings in %s: %w\nFix or remove that file", file, err)
	}
	return words, nil
}

// userUnit returns the account's user service for a node on this machine.
func (a account) userUnit() (systemd.Unit, bool) {
	u, err := systemd.UserUnit(filepath.Join(a.home, ".config"))
	return u, a.home != "" && err == nil && systemd.InstalledWords(u.Path) != nil
}

// removeUnit stops and deletes a user service of the account.
func (a account) removeUnit(ctx context.Context, u systemd.Unit) error {
	if _, err := os.Stat(filepath.Join(a.runtimeDir(), "systemd")); err == nil { // its systemd is running
		if err := a.run(ctx, nil, "systemctl", "--user", "disable", "--now", u.Name); err != nil {
			return err
		}
	}
	return a.run(ctx, nil, "rm", "-f", "--", u.Path, filepath.Join(filepath.Dir(u.Path), "default.target.wants", u.Name))
}
