// Package accounts provides a run with its Unix account and that account's login environment.
package accounts

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// Hook caches the accounts and logins of users whose experiments run here under their own
// accounts.
type Hook struct {
	*hook.Node
	nodeLogin func(ctx context.Context) map[string]string // Config.Login

	mu     sync.Mutex
	known  map[string]knownPerson
	logins map[uint32]login

	baseLock sync.Mutex
	base     map[string]string // what Config.Login returned
}

// New returns the hook. login returns the base environment of the node's own account, and may be
// nil.
func New(n *hook.Node, login func(context.Context) map[string]string) *Hook {
	return &Hook{Node: n, nodeLogin: login}
}

// Name implements hook.Hook.
func (*Hook) Name() string { return "account" }

// Finder returns the account under which a user's attempts run on this machine, or nil for the
// node's own.
type Finder func(ctx context.Context, user string, as *fsm.RunAs) (*account.Person, error)

// NewFinder returns a Finder for a node whose run directories are in runsDir.
func NewFinder(runsDir string, logger *slog.Logger) Finder {
	return New(&hook.Node{Dirs: layout.New(runsDir), Logger: logger}, nil).PersonOf
}

type knownPerson struct {
	*account.Person
	err error
	at  time.Time
}

const (
	// knownFor is how long an account lookup is cached, because directory services are queried over
	// the network.
	knownFor = time.Minute
	// loginFor is how long the environment of a login shell is cached.
	loginFor = 10 * time.Minute
)

// PersonOf returns the account under which an attempt runs here, or nil for the node's own account.
// An unprivileged node always uses its own.
func (a *Hook) PersonOf(ctx context.Context, user string, as *fsm.RunAs) (*account.Person, error) {
	if as == nil || os.Geteuid() != 0 {
		return nil, nil
	}
	name := cmp.Or(as.Account, user)
	var p *account.Person
	err := account.ErrUnknown
	if !as.OnlyID {
		p, err = a.Find(ctx, name)
	}
	switch {
	case err == nil && (as.Account != "" || p.Name == name):
		// Ignore a case-insensitive match, such as Ana for ana.
	case errors.Is(err, account.ErrSilent):
		return nil, hook.NotHere(message.Err("job.accounts_silent", "account", name, "error", err))
	case as.Account != "" && errors.Is(err, account.ErrSystem):
		return nil, message.Err("job.account_of_system", "account", name, "user", user)
	case as.Account != "":
		return nil, hook.NotHere(message.Err("job.account_missing", "account", name, "user", user))
	default: // unknown name, system account, or no lookup by name
		if p, err = a.withoutAccount(ctx, user, as.ID); err != nil {
			return nil, err
		}
	}
	mine := *p
	mine.MayGain = as.MayGain
	return &mine, nil
}

// Find looks up an account, using the cache if it is recent.
func (a *Hook) Find(ctx context.Context, name string) (*account.Person, error) {
	a.mu.Lock()
	found, known := a.known[name]
	a.mu.Unlock()
	if known && time.Since(found.at) < knownFor {
		return found.Person, found.err
	}
	p, err := account.Find(ctx, name) // unlocked, so a slow lookup blocks no others
	if !errors.Is(err, account.ErrSilent) {
		a.mu.Lock()
		defer a.mu.Unlock()
		if a.known == nil {
			a.known = map[string]knownPerson{}
		}
		a.known[name] = knownPerson{p, err, time.Now()}
	}
	return p, err
}

// withoutAccount builds an account for a user that this machine does not know, with its own user ID
// and home, and access to the GPUs.
func (a *Hook) withoutAccount(ctx context.Context, name string, id uint32) (*account.Person, error) {
	if id == 0 {
		return nil, message.Err("job.no_user_id", "user", name).Because(account.ErrNoID)
	}
	other, err := account.HasID(ctx, id)
	if err != nil {
		return nil, hook.NotHere(message.Err("job.accounts_silent", "account", name, "error", err))
	}
	if other != "" {
		return nil, hook.NotHere(message.Err("job.user_id_taken", "id", id, "user", name, "account", other))
	}
	return a.Generated(name, id), nil
}

// Generated returns the account of a user without a Unix account.
func (a *Hook) Generated(name string, id uint32) *account.Person {
	home := a.generatedHome(id)
	p := &account.Person{UID: id, GID: id, Groups: gpuGroups(), Umask: 0o022, Name: name, Home: home, Shell: "/bin/sh"}
	if _, err := os.Stat("/bin/bash"); err == nil {
		p.Shell = "/bin/bash"
	}
	return p
}

// gpuGroups returns the groups that grant access to GPU devices that are not world-accessible.
func gpuGroups() []uint32 {
	var groups []uint32
	for _, pattern := range []string{"/dev/nvidia*", "/dev/nvidia-caps/*", "/dev/kfd", "/dev/dri/renderD*"} {
		devices, _ := filepath.Glob(pattern) // the pattern is valid
		for _, device := range devices {
			info, err := os.Stat(device)
			if err != nil || info.Mode()&os.ModeCharDevice == 0 || info.Mode()&0o006 == 0o006 || info.Mode()&0o060 != 0o060 {
				continue
			}
			if gid := info.Sys().(*syscall.Stat_t).Gid; gid != 0 {
				groups = append(groups, gid)
			}
		}
	}
	slices.Sort(groups)
	return slices.Compact(groups)
}

// login is the environment and umask of a user's login shell.
type login struct {
	env     map[string]string
	machine map[string]string // the result of machineVariables at that time
	umask   uint32
	at      time.Time
}

// LoginOf runs the user's login shell and returns the base environment for their experiments. It
// also sets the umask. A nil p is the node's account.
func (a *Hook) LoginOf(ctx context.Context, p *account.Person) map[string]string {
	machine := machineVariables()
	if p == nil {
		maps.Copy(machine, a.login(ctx))
		return machine
	}
	a.mu.Lock()
	l, known := a.logins[p.UID]
	a.mu.Unlock()
	if !known || time.Since(l.at) > loginFor || !maps.Equal(l.machine, machine) {
		l = login{env: a.askLogin(ctx, p), machine: machine, umask: p.Umask, at: time.Now()}
		if n, err := strconv.ParseUint(l.env[umaskTold], 8, 32); err == nil && n <= 0o777 {
			l.umask = uint32(n)
		}
		delete(l.env, umaskTold)
		if ctx.Err() == nil {
			a.mu.Lock()
			defer a.mu.Unlock()
			if a.logins == nil {
				a.logins = map[uint32]login{}
			}
			a.logins[p.UID] = l
		}
	}
	p.Umask = l.umask
	return maps.Clone(l.env)
}

// TemporaryLogin is like LoginOf for an account whose home is temporary, so nothing is cached.
func (a *Hook) TemporaryLogin(ctx context.Context, p *account.Person) map[string]string {
	env := a.askLogin(ctx, p)
	delete(env, umaskTold)
	return env
}

func (a *Hook) askLogin(ctx context.Context, p *account.Person) map[string]string {
	daemon := own()
	given := map[string]string{"HOME": p.Home, "USER": p.Name, "LOGNAME": p.Name, "SHELL": p.Shell}
	for k, v := range daemon {
		if ofTheLab(k) {
			given[k] = v
		}
	}
	a.WithholdCredentials(ctx, given, p.Name)
	env := machineVariables()
	env["PATH"] = cmp.Or(env["PATH"], "/usr/local/bin:/usr/bin:/bin")
	maps.Copy(env, given)
	ctx, cancel := context.WithTimeout(ctx, loginTime)
	defer cancel()
	for _, how := range []string{"-lic", "-lc"} {
		shown, err := askShell(ctx, env, how, &p.Account)
		if err == nil {
			return mergeLogin(map[string]string{}, shown, daemon["PATH"])
		}
		a.Logger.InfoContext(ctx, "failed to read the environment of the login shell", "user", p.Name, "shell", p.Shell, "how", how, "error", err)
	}
	return mergeLogin(map[string]string{}, env, daemon["PATH"])
}

// ofTheLab reports whether a variable of the daemon is passed to all users' programs. Other
// variables may contain root's secrets.
func ofTheLab(name string) bool {
	switch strings.ToLower(name) {
	case "lang", "tz", "http_proxy", "https_proxy", "ftp_proxy", "all_proxy", "no_proxy":
		return true
	}
	for _, start := range []string{"LC_", "NCCL_", "GLOO_", "UCX_"} {
		if strings.HasPrefix(name, start) {
			return true
		}
	}
	return false
}

// login returns the result of Config.Login, which is cached after the first call.
func (a *Hook) login(ctx context.Context) map[string]string {
	a.baseLock.Lock()
	defer a.baseLock.Unlock()
	if a.base == nil {
		base := own()
		if a.nodeLogin != nil {
			base = a.nodeLogin(ctx)
		}
		if ctx.Err() != nil {
			return base
		}
		a.base = base
	}
	return a.base
}

// WithholdCredentials removes the daemon's credentials from the environment of another user's job.
func (a *Hook) WithholdCredentials(ctx context.Context, env map[string]string, user string) {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(env)) {
		if isCredential(name, env[name]) {
			names = append(names, name)
			delete(env, name)
		}
	}
	if len(names) > 0 {
		a.Logger.InfoContext(ctx, "variables of the node that hold credentials are not passed on; share them with cvlab secret set --project", "user", user, "variables", names)
	}
}
