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
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/node/procinfo"
)

// nodeHere returns the data directory to use and the node running on it. A second node on the
// machine would create a second, empty cluster, so the node that listens on the port is chosen,
// regardless of which account started it.
func nodeHere(env *cli.Env, f *installFlags, s config.Settings) (dir string, here *procinfo.Process, err error) {
	dir, named := env.DataDir(s)
	if dir, err = filepath.Abs(dir); err != nil {
		return "", nil, fmt.Errorf("data directory: %w", err)
	}
	if here = procinfo.FindProcess(dir); here != nil {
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
	case other.Dir != "" && !named:
		return other.Dir, other, nil
	case f.print:
		return dir, nil, nil
	case other.Dir != "":
		return "", nil, fmt.Errorf("port %d is in use by the node of user %s on %s (PID %d)\nTo keep that node, omit --data. To add a second node, choose other ports with --http, --mesh and --gossip",
			port, local.AccountName(other.UID), other.Dir, other.PID)
	case other.PID != 0:
		return "", nil, fmt.Errorf("port %d is in use by %s (PID %d, user %s)\nChoose another port with --http", port, strings.Join(other.Args, " "), other.PID, local.AccountName(other.UID))
	}
	return "", nil, errors.New(local.PortInUseMessage(port, other.UID))
}

// invokersData returns the default data directory of the user who invoked sudo, or "" if not
// running under sudo.
func invokersData() string {
	name := os.Getenv("SUDO_USER")
	if name == "" || os.Geteuid() != 0 {
		return ""
	}
	u, err := user.Lookup(name)
	if err != nil {
		return ""
	}
	return filepath.Join(u.HomeDir, ".local", "share", "cvlab")
}

// chooseAccount selects the account that the node runs as: the owner of its data.
func (i *installation) chooseAccount(f *installFlags) error {
	if f.user {
		if f.account != "" {
			return exitcode.Usagef("--account and --user cannot be combined: a user service always runs as you")
		}
		return nil
	}
	owner := ""
	if info, err := os.Stat(i.dir); err == nil && i.began {
		if st, ok := info.Sys().(*syscall.Stat_t); ok {
			owner = local.AccountName(int(st.Uid))
		}
	}
	i.Account = cmp.Or(f.account, owner, "root")
	if owner != "" && i.Account != owner {
		return fmt.Errorf("%s is owned by %s\nStop the node and change the owner first: chown -R %s: %[1]s", i.dir, owner, i.Account)
	}
	if _, err := user.Lookup(i.Account); err != nil && f.account != "" {
		return exitcode.Usagef("--account: %w", err)
	}
	return nil
}

// mayKeep returns an error if another account or service already manages the running node.
func (i *installation) mayKeep() error {
	h := i.here
	switch {
	case h == nil || h.Unit == "" && h.UID == os.Geteuid() || h.Unit == i.Name && h.UserUnit == i.User && !i.User:
		return nil
	case i.User && h.UID != os.Geteuid():
		return fmt.Errorf("this machine's node is already running as %s\nSign in to it with: cvlab login http://127.0.0.1:8000", local.AccountName(h.UID))
	case h.Unit == "" || i.User && h.UserUnit:
		return nil
	case h.UserUnit:
		return fmt.Errorf("this node is managed by a user service of %s\nRun this as %[1]s first: cvlab uninstall --user", local.AccountName(h.UID))
	}
	return fmt.Errorf("this node is managed by the service %s\nDisable it first: sudo systemctl disable --now %[1]s", h.Unit)
}

// prepareData creates the data directory, in which the service may then create a cluster.
func (i *installation) prepareData() error {
	if i.began {
		return nil
	}
	uid, gid := os.Geteuid(), os.Getegid()
	if i.Account != "" && os.Geteuid() == 0 {
		u, err := user.Lookup(i.Account)
		if err != nil {
			return fmt.Errorf("look up the node's account: %w", err)
		}
		var uerr, gerr error
		uid, uerr = strconv.Atoi(u.Uid)
		gid, gerr = strconv.Atoi(u.Gid)
		if err := errors.Join(uerr, gerr); err != nil {
			return fmt.Errorf("look up the node's account: %w", err)
		}
	}
	return datadir.Begin(i.dir, uid, gid)
}
