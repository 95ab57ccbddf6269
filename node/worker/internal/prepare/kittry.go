package prepare

import (
	"bytes"
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/outcome"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

// kitTry is a script that performs the same imports as a kit's program. It is passed as an
// argument, so no file is written.
//
//go:embed kittry.py
var kitTry string

// kitTryLimit is the timeout for trying a kit. uv may have to install all packages first.
const kitTryLimit = 10 * time.Minute

var isPython = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^python[0-9.]*$`) })

// trial returns the command that checks whether the kit starts, or nil if only the existence of its
// program can be checked. The command starts Python the same way as a training run, so it finds the
// same packages.
func (k Kit) trial() []string {
	words := k.Command
	if len(words) == 0 {
		words = append(k.python(), "{kit}/main.py")
	}
	words = slices.Clone(words)
	for i := range words {
		words[i] = strings.ReplaceAll(words[i], "{kit}", k.Dir)
	}
	isModule := func(w string) bool { return w == "-m" }
	isScript := func(w string) bool { return strings.HasSuffix(w, ".py") }
	at := slices.IndexFunc(words, func(w string) bool { return isModule(w) || isScript(w) })
	if at < 1 {
		return nil
	}
	begin := slices.Clone(words[:at])
	what := words[at : at+1]
	if isModule(words[at]) {
		what = words[at:min(at+2, len(words))]
	}
	last := slices.IndexFunc(begin, func(w string) bool { return isPython().MatchString(filepath.Base(w)) })
	switch {
	case last >= 0 && len(what) > 0:
	case filepath.Base(begin[0]) == "uv" && slices.Contains(begin, "run") && isScript(words[at]):
		begin = append(begin, "python")
	default:
		return nil // a launcher with its own options, such as torchrun or docker
	}
	return append(append(begin, "-c", kitTry), what...)
}

// Try starts Python the same way as a config's training run, but performs only the imports of the
// kit's program. It returns the reason for a failure, or zero on success. env is a job's
// environment, and the parameter as is the job's account.
func (k Kit) Try(ctx context.Context, as *account.Account, env []string) message.Message {
	if len(k.Command) == 0 {
		if _, err := os.Stat(filepath.Join(k.Dir, "main.py")); err != nil {
			return message.New("kit.no_main", "dir", k.Dir)
		}
	}
	// Python may import from its working directory.
	argv := k.trial()
	path := hook.EnvMap(env)["PATH"]
	home := cmp.Or(k.Dir, "/")
	find := func(program string) (found string) {
		// An unusable account finds nothing.
		_ = as.Do(func() { found = hook.FindProgram(program, path, home) })
		return found
	}
	if argv == nil {
		if program := strings.ReplaceAll(k.Command[0], "{kit}", k.Dir); find(program) == "" {
			return k.fails(message.New("kit.no_program", "program", program), program)
		}
		return message.Message{}
	}
	limited, cancel := context.WithTimeout(ctx, kitTryLimit)
	defer cancel()
	if found := find(argv[0]); found != "" {
		argv[0] = found
	}
	var said bytes.Buffer
	cmd := exec.CommandContext(limited, argv[0], argv[1:]...)
	cmd.Env = env
	cmd.Dir = home
	cmd.Stderr = &said
	// uv and conda start Python as a child process, which must be killed too.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second
	err := as.Run(cmd)
	switch last := outcome.LastLine(said.Bytes()[max(0, said.Len()-outcome.TailSize):]); {
	case err == nil || ctx.Err() != nil:
		return message.Message{}
	case limited.Err() != nil:
		return k.fails(message.New("kit.too_slow", "limit", kitTryLimit), argv[0])
	case errors.Is(err, exec.ErrNotFound) || errors.Is(err, os.ErrNotExist):
		return k.fails(message.New("kit.no_program", "program", argv[0]), argv[0])
	case last != "":
		return k.fails(message.Plain(last), argv[0])
	}
	return k.fails(message.Of(err), argv[0])
}

// fails returns a message that explains why the kit does not start and how to fix it.
func (k Kit) fails(output message.Message, program string) message.Message {
	remedy := message.New("kit.sync", "dir", k.Dir)
	if _, err := os.Stat(filepath.Join(k.Dir, "uv.lock")); k.Dir == "" || len(k.Command) > 0 || err != nil {
		remedy = message.New("kit.install", "program", program)
	}
	return message.New("kit.no_start", "output", output, "remedy", remedy)
}

// TryKit checks whether the machine's kit starts in the environment of a job. See Kit.Try.
func (p *Preparer) TryKit(ctx context.Context) message.Message {
	person := p.kitAccount(ctx)
	var env map[string]string
	switch {
	case person == nil || person.Home != "":
		env = p.accounts.LoginOf(ctx, person)
	default:
		var err error
		if person.Home, err = temporaryHome(&person.Account); err != nil {
			return message.Of(err)
		}
		defer func() {
			if err := person.Try(func() error { return os.RemoveAll(person.Home) }); err != nil {
				p.Logger.WarnContext(ctx, "failed to remove the temporary home used to test cvlab-kit", "error", err)
			}
		}()
		env = p.accounts.TemporaryLogin(ctx, person)
	}
	env[hook.VisibleDevices] = ""
	if !p.cfg.Kit.UV {
		env[noBytecode] = "1"
	}
	return p.cfg.Kit.Try(ctx, person.Rights(), hook.EnvList(env))
}

// kitAccount returns the account under which the node runs the kit's code, or nil for the node's
// own account. The kit's imports and git configuration can start programs, so they must not run as
// root unless experiments do. They run as the checkout's owner, or as the "nobody" account if the
// owner is root.
//
// Home is empty for an account that does not belong to a user.
func (p *Preparer) kitAccount(ctx context.Context) *account.Person {
	if os.Geteuid() != 0 || p.Replica.View().Accounts().Rule != fsm.AccountOfPerson {
		return nil
	}
	person := &account.Person{UID: account.Nobody, GID: account.Nobody, Umask: 0o022, Name: "nobody"}
	info, err := os.Stat(p.cfg.Kit.Dir)
	if err != nil {
		return person
	}
	owner := info.Sys().(*syscall.Stat_t)
	if owner.Gid != 0 { // the checkout may be readable only by the lab's group
		person.Groups = []uint32{owner.Gid}
	}
	if owner.Uid == 0 {
		return person
	}
	person.UID = owner.Uid
	ctx, cancel := context.WithTimeout(ctx, gitTime) // starting an attempt also waits for this
	defer cancel()
	if name, err := account.HasID(ctx, person.UID); err == nil && name != "" {
		person.Name = name
		if found, err := p.accounts.Find(ctx, name); err == nil && found.UID == person.UID {
			*person = *found
		}
	}
	return person
}

// temporaryHome creates a home directory for an account that has none, because uv and many packages
// write caches there on startup.
func temporaryHome(a *account.Account) (string, error) {
	dir, err := os.MkdirTemp("", "cvlab-kit-")
	if err != nil {
		return "", fmt.Errorf("create a temporary home to test cvlab-kit: %w", err)
	}
	if err := os.Lchown(dir, int(a.UID), int(a.GID)); err != nil {
		return "", errors.Join(fmt.Errorf("create a temporary home to test cvlab-kit: %w", err), os.Remove(dir))
	}
	return dir, nil
}
