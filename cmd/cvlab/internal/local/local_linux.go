package local

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/user"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/systemd"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/node/doctor"
	"github.com/deveronica/cvlab/node/procinfo"
	"github.com/deveronica/cvlab/ui/api/client"
)

// Until waits for a condition.
func Until(ctx context.Context, what string, holds func() bool) error {
	return processes.Until(ctx, what, func() (bool, error) { return holds(), nil })
}

// Supported reports whether nodes can run on this operating system.
const Supported = true

type (
	// Running describes the node that runs on a data directory.
	Running = datadir.Running
	// Finding is the result of one check of "cvlab doctor".
	Finding = doctor.Finding
)

// ReadRunning returns the process ID and addresses of the node that runs on dir.
func ReadRunning(dir string) (Running, error) { return datadir.ReadRunning(dir) }

// ReadToken returns the administrator token that is stored in dir.
func ReadToken(dir string) (string, error) { return datadir.ReadToken(dir) }

// Examine checks whether this machine can run a node on dir. If dir is "", it checks only the GPUs.
func Examine(ctx context.Context, dir string, excludedGPUs []string) []Finding {
	return doctor.Examine(ctx, dir, executor.OwnSupervisor(), excludedGPUs)
}

// PortInUseMessage returns the advice for a user who tries to start a node on a machine where
// another account already runs one.
func PortInUseMessage(port, uid int) string {
	return fmt.Sprintf("port %d is in use by a process of user %s. If that is cvlab on this machine, sign in to it instead of starting another: cvlab login http://127.0.0.1:%[1]d", port, AccountName(uid))
}

// ExplainPortInUse annotates an address-in-use error with the account whose node probably holds the
// port.
func ExplainPortInUse(err error, addr string) error {
	_, text, _ := net.SplitHostPort(cmp.Or(addr, ":8000"))
	port, perr := strconv.Atoi(text)
	if perr != nil || !errors.Is(err, syscall.EADDRINUSE) {
		return err
	}
	if other := procinfo.Listening(port); other != nil && other.UID != os.Geteuid() {
		return fmt.Errorf("%w\n%s", err, PortInUseMessage(port, other.UID))
	}
	return err
}

// AccountName returns an account's name, or its UID if the name is unknown.
func AccountName(uid int) string {
	if u, err := user.LookupId(strconv.Itoa(uid)); err == nil {
		return u.Username
	}
	return strconv.Itoa(uid)
}

// InstalledDataDir returns the data directory of the service that runs this account's node, or ""
// if there is none.
func InstalledDataDir() string {
	u, err := systemd.FindUnit(os.Geteuid() != 0)
	if err != nil {
		return ""
	}
	return systemd.InstalledData(u.Path)
}

// Client returns a client for the node running on dir, authenticated with that node's own token.
func Client(dir string) (*client.Client, error) {
	here, err := datadir.ReadRunning(dir)
	if err != nil {
		return nil, fmt.Errorf("cvlab on %s is not responding yet: %w; try again", dir, err)
	}
	token, err := datadir.ReadToken(dir)
	if err != nil {
		return nil, err
	}
	return client.New(client.Options{URL: here.HTTP, Token: token})
}

// OtherOwner returns the account that listens on a local port, or "" if there is none or it is the
// caller's own.
func OtherOwner(port int) string {
	if other := procinfo.Listening(port); other != nil && other.UID != os.Geteuid() {
		return AccountName(other.UID)
	}
	return ""
}

// OtherNode returns the other account whose node listens on a local port, or "" if there is none.
func OtherNode(ctx context.Context, port int) string {
	owner := OtherOwner(port)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("http://127.0.0.1:%d/api/cluster", port), nil)
	if owner == "" || err != nil {
		return ""
	}
	direct := http.Client{
		Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 10 * time.Second,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	resp, err := direct.Do(req)
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	if !strings.Contains(resp.Header.Get("WWW-Authenticate"), `realm="cvlab"`) {
		return ""
	}
	return owner
}

// SudoBinary is in a directory that sudo searches on every distribution.
const SudoBinary = "/usr/bin/cvlab"

// SudoPath writes this binary's path into the "sudo cvlab" commands of a hint, unless sudo is sure
// to find cvlab. It does not search home directories, nor /usr/local/bin on RHEL and Rocky Linux.
func SudoPath(hint string) string {
	binary, err := os.Executable()
	if _, missing := os.Stat(SudoBinary); missing == nil || err != nil {
		return hint
	}
	return strings.ReplaceAll(hint, "sudo cvlab ", "sudo "+term.ShellLine([]string{binary})+" ")
}
