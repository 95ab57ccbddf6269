package prepare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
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
	"github.com/deveronica/cvlab/fsm/message"
)

// accounts are those whose experiments run here under accounts of their own.
type accounts struct {
	nodeLogin func(ctx context.Context) map[string]string // Config.Login
	dirs      *Layout
	logger    *slog.Logger

	mu     sync.Mutex
	known  map[string]knownPerson
	logins map[uint32]login

	baseLock sync.Mutex
	base     map[string]string // what Config.Login returned
}

type knownPerson struct {
	*account.Person
	err error
	at  time.Time
}

const (
	// knownFor is how long the machine is not asked again about an account: directory services are asked over the network.
	knownFor = time.Minute
	// loginFor is how long a login shell is not asked again.
	loginFor = 10 * time.Minute
)

// personOf gives the account under which an attempt runs here; nil for the node's own. An ordinary user's node has no other.
func (a *accounts) personOf(ctx context.Context, o Request) (*account.Person, error) {
	as := o.Attempt.RunAs
	if as == nil || os.Geteuid() != 0 {
		return nil, nil
	}
	name := cmp.Or(as.Account, o.Experiment.User)
	var p *account.Person
	err := account.ErrUnknown
	if !as.OnlyID {
		p, err = a.find(ctx, name)
	}
	switch {
	case err == nil && (as.Account != "" || p.Name == name): // a directory service that takes Ana for ana decides nothing
	case errors.Is(err, account.ErrSilent):
		return nil, notHere{message.Err("job.accounts_silent", "account", name, "error", err)}
	case as.Account != "" && errors.Is(err, account.ErrSystem):
		return nil, message.Err("job.account_of_system", "account", name, "user", o.Experiment.User)
	case as.Account != "":
		return nil, notHere{message.Err("job.account_missing", "account", name, "user", o.Experiment.User)}
	default: // nobody here has the name, the system has it, or it selects no account
		if p, err = a.withoutAccount(ctx, o.Experiment.User, as.ID); err != nil {
			return nil, err
		}
	}
	mine := *p
	mine.MayGain = as.MayGain
	return &mine, nil
}

// find looks an account up, unless that was done a moment ago.
func (a *accounts) find(ctx context.Context, name string) (*account.Person, error) {
	a.mu.Lock()
	found, known := a.known[name]
	a.mu.Unlock()
	if known && time.Since(found.at) < knownFor {
		return found.Person, found.err
	}
	p, err := account.Find(ctx, name) // without the lock: one that takes long holds up nobody else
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

// withoutAccount is somebody whom this machine does not know: with a user ID and a home of their own, and the way to the GPUs.
func (a *accounts) withoutAccount(ctx context.Context, name string, id uint32) (*account.Person, error) {
	if id == 0 {
		return nil, message.Err("job.no_user_id", "user", name)
	}
	other, err := account.HasID(ctx, id)
	if err != nil {
		return nil, notHere{message.Err("job.accounts_silent", "account", name, "error", err)}
	}
	if other != "" {
		return nil, notHere{message.Err("job.user_id_taken", "id", id, "user", name, "account", other)}
	}
	home := filepath.Join(a.dirs.ownDir(id), "home")
	p := &account.Person{Account: account.Account{UID: id, GID: id, Groups: gpuGroups(), Umask: 0o022}, Name: name, Home: home, Shell: "/bin/sh"}
	if _, err := os.Stat("/bin/bash"); err == nil {
		p.Shell = "/bin/bash"
	}
	return p, nil
}

// gpuGroups are the groups that open GPUs where these are not open to all.
func gpuGroups() []uint32 {
	var groups []uint32
	for _, pattern := range []string{"/dev/nvidia*", "/dev/nvidia-caps/*", "/dev/kfd", "/dev/dri/renderD*"} {
		devices, _ := filepath.Glob(pattern) // the pattern is right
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

// login is what a login gives a person.
type login struct {
	env   map[string]string
	umask uint32
	at    time.Time
}

// loginOf has the person's shell log in, and gives the environment in which their experiments begin. It sets the umask, too.
func (a *accounts) loginOf(ctx context.Context, p *account.Person) map[string]string {
	a.mu.Lock()
	l, known := a.logins[p.UID]
	a.mu.Unlock()
	if !known || time.Since(l.at) > loginFor {
		l = login{env: a.askLogin(ctx, p), umask: p.Umask, at: time.Now()}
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

func (a *accounts) askLogin(ctx context.Context, p *account.Person) map[string]string {
	daemon := own()
	env := map[string]string{"HOME": p.Home, "USER": p.Name, "LOGNAME": p.Name, "SHELL": p.Shell, "PATH": "/usr/local/bin:/usr/bin:/bin"}
	for k, v := range daemon {
		if ofTheLab(k) {
			env[k] = v
		}
	}
	a.withholdCredentials(ctx, env, p.Name)
	ctx, cancel := context.WithTimeout(ctx, loginTime)
	defer cancel()
	for _, how := range []string{"-lic", "-lc"} {
		shown, err := askShell(ctx, env, how, &p.Account)
		if err == nil {
			return mergeLogin(map[string]string{}, shown, daemon["PATH"])
		}
		a.logger.InfoContext(ctx, "failed to read the environment of the login shell", "user", p.Name, "shell", p.Shell, "how", how, "error", err)
	}
	return mergeLogin(map[string]string{}, env, daemon["PATH"])
}

// ofTheLab says whether a variable of the daemon is for everybody's programs: its other ones may be secrets of root's.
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

// rightsOf gives the rights under which an order's files and processes are, nil for the node's own.
func rightsOf(p *account.Person) *account.Account {
	if p == nil {
		return nil
	}
	return &p.Account
}

// asPerson does something with the person's rights to files, and gives its error or why that cannot be.
func asPerson(a *account.Account, do func() error) error {
	var err error
	if as := a.Do(func() { err = do() }); as != nil {
		return fmt.Errorf("access files as the run's user: %w", as)
	}
	return err
}

// login is what Config.Login gives, asked once.
func (a *accounts) login(ctx context.Context) map[string]string {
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

// withholdCredentials removes the daemon's credentials from the environment of another user's job.
func (a *accounts) withholdCredentials(ctx context.Context, env map[string]string, user string) {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(env)) {
		if isCredential(name, env[name]) {
			names = append(names, name)
			delete(env, name)
		}
	}
	if len(names) > 0 {
		a.logger.InfoContext(ctx, "variables of the node that hold credentials are not passed on; share them with cvlab secret set --project", "user", user, "variables", names)
	}
}
