//go:build linux

package service

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/local"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/systemd"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/node/procinfo"
	"github.com/deveronica/cvlab/node/upgrade"
)

// nodeHere returns the data directory to use and the node running on it. A second node on the
// machine would create a second, empty cluster, so the node that listens on the port is chosen,
// regardless of which account started it.
func nodeHere(env *cli.Env, f *installFlags, s config.Settings) (dir string, here *procinfo.Process, err error) {
	dir, named := env.DataDir(s)
	if dir, err = filepath.Abs(dir); err != nil {
		return "", nil, fmt.Errorf("data directory: %w", err)
	}
	dir = followMove(dir)
	here = procinfo.FindProcess(dir)
	if here != nil {
		return dir, here, nil
	}
	_, text, _ := net.SplitHostPort(cmp.Or(f.node.HTTP, s.Node.HTTP, ":8000"))
	port, err := strconv.Atoi(text)
	if err != nil {
		return dir, nil, nil // the node reports a better error
	}
	other := procinfo.Listening(port)
	switch {
	case other == nil:
		if theirs := invokersData(); !named && !f.user && !datadir.Admitted(dir) && datadir.Admitted(theirs) {
			return theirs, nil, nil
		}
		return dir, nil, nil
	case other.Dir != "" && (!named || fsutil.SameFile(other.Dir, dir)):
		return other.Dir, other, nil
	case f.print, other.Dir == "" && other.Unit == upgrade.Unit && other.UserUnit == f.user: // the service is starting
		return dir, nil, nil
	case other.Dir != "":
		return "", nil, fmt.Errorf("port %d is in use by the cvlab service of user %s on %s (PID %d)\nTo keep that installation, omit --data. To add a second installation, choose other ports with --http, --mesh and --gossip",
			port, local.AccountName(other.UID), other.Dir, other.PID)
	case other.PID != 0:
		return "", nil, fmt.Errorf("port %d is in use by %s (PID %d, user %s)\nChoose another port with --http", port, strings.Join(other.Args, " "), other.PID, local.AccountName(other.UID))
	}
	return "", nil, errors.New(local.PortInUseMessage(port, other.UID))
}

// followMove returns the directory to which a conversion has moved dir, or else dir. The unit of a
// root node must not depend on the symlink that is left in a user's home directory.
func followMove(dir string) string {
	info, err := os.Lstat(dir)
	if err != nil || info.Sys().(*syscall.Stat_t).Uid != 0 || foreignPart(filepath.Dir(dir)) == "" {
		return dir
	}
	if to, err := os.Readlink(dir); err == nil && filepath.IsAbs(to) {
		return to
	}
	return dir
}

// invokersData returns the data directory of the user who invoked sudo, or "" if not running under
// sudo.
func invokersData() string {
	a, ok := invoker()
	if !ok {
		return ""
	}
	if u, ok := a.userUnit(); ok && systemd.InstalledData(u.Path) != "" {
		return systemd.InstalledData(u.Path)
	}
	return followMove(filepath.Join(a.home, ".local", "share", "cvlab"))
}

// chooseAccount selects the account of the system service: by default, the owner of the data.
func (i *installation) chooseAccount(f *installFlags) (err error) {
	if f.user {
		if f.account != "" {
			return exitcode.Usagef("--account and --user cannot be combined: a user service always runs as you")
		}
		return nil
	}
	uid := 0
	if info, err := os.Stat(i.dir); err == nil && i.began {
		uid = int(info.Sys().(*syscall.Stat_t).Uid)
	}
	if i.owner, err = accountOf(user.LookupId(strconv.Itoa(uid))); err != nil {
		i.owner = account{UID: uid, name: strconv.Itoa(uid)} // systemd accepts a number
	}
	i.runsAs = i.owner
	if f.account != "" && f.account != i.owner.name {
		if i.runsAs, err = accountOf(user.Lookup(f.account)); err != nil {
			return exitcode.Usagef("--account: %w", err)
		}
	}
	i.Account = i.runsAs.name
	if u, ok := i.owner.userUnit(); ok && fsutil.SameFile(systemd.InstalledData(u.Path), i.dir) {
		i.userUnit = &u
	}
	return nil
}

// mayKeep returns an error if another account or service already manages the running node.
func (i *installation) mayKeep(*installFlags) error {
	h := i.here
	isOwnProcess := h != nil && h.Unit == "" && h.UID == os.Geteuid()
	isThisService := h != nil && h.Unit == i.Name && h.UserUnit == i.User && !i.User
	convertsUserUnit := i.move != nil && i.userUnit != nil
	switch {
	case h == nil || isOwnProcess || isThisService:
		return nil
	case i.User && h.UID != os.Geteuid():
		return fmt.Errorf("cvlab on this machine is already running as %s\nSign in to it with: cvlab login http://127.0.0.1:8000", local.AccountName(h.UID))
	case h.Unit == "" || (h.UserUnit && (i.User || convertsUserUnit)):
		return nil
	case h.UserUnit:
		return fmt.Errorf("cvlab is managed by a user service of %s\nRun this as %[1]s first: cvlab uninstall --user", local.AccountName(h.UID))
	}
	return fmt.Errorf("cvlab is managed by the service %s\nDisable it first: sudo systemctl disable --now %[1]s", h.Unit)
}

// prepareData creates the data directory, in which the service may then create a cluster.
func (i *installation) prepareData() error {
	if i.began {
		return nil
	}
	if i.User {
		return datadir.Begin(i.dir, os.Geteuid(), os.Getegid())
	}
	return datadir.Begin(i.dir, i.runsAs.UID, i.runsAs.GID)
}
