package submit

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/fsm/sbatch"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// These are lists of patterns for the names of variables, in upper case.
const (
	// tiedVariables describe a login, a computer, an activation or an allocation. A run has its
	// own.
	tiedVariables = `_* HOME USER LOGNAME SHELL SHLVL PWD OLDPWD INIT_CWD MAIL HOST HOSTNAME TMP TEMP TMPDIR LANG LANGUAGE LC_*
		TERM TERM_* TERMINFO* TERMCAP COLORTERM COLUMNS LINES LS_COLORS PS[0-4] PROMPT* HIST* BASH* SHELLOPTS ENV MOTD_* TMUX* STY WINDOW*
		SSH_* SUDO_* XDG_RUNTIME_DIR XDG_SESSION_* XDG_SEAT* XDG_VTNR DBUS_* DISPLAY WAYLAND_* XAUTHORITY SESSION_MANAGER GPG_* KRB5CCNAME
		VSCODE_* *_ASKPASS BROWSER INVOCATION_ID JOURNAL_STREAM SYSTEMD_* NOTIFY_SOCKET GNOME_* ITERM_* XPC_* HOMEBREW_* WSL*
		OS COMSPEC COMPUTERNAME USERNAME USERDOMAIN* USERPROFILE *APPDATA *PROGRAMFILES* SYSTEMROOT WINDIR PATHEXT PROCESSOR_*
		CONDA_* MAMBA_* VIRTUAL_ENV* PYTHONHOME PIXI_EXE PIXI_IN_SHELL PIXI_PROMPT
		CVLAB_* SLURM* SBATCH_* *_VISIBLE_DEVICES GPU_DEVICE_ORDINAL CUDA_DEVICE_ORDER PYTHONUNBUFFERED
		MASTER_ADDR MASTER_PORT NNODES RANK NODE_RANK LOCAL_RANK GROUP_RANK WORLD_SIZE LOCAL_WORLD_SIZE PET_* TORCHELASTIC_*
		LESS* FZF_* MANPATH INFOPATH FPATH XDG_*_DIRS ZDOTDIR SCREENDIR LOADEDMODULES GIT_DIR GIT_WORK_TREE GIT_INDEX_FILE`
	// softwareVariables locate installed software. They are no parameters, and an image has its own.
	softwareVariables = `PATH LD_* LIBRARY_PATH CPATH CUDA_HOME CUDA_PATH JAVA_HOME XDG_*`
	// laptopVariables are wrong on the machines if they come from outside the cluster.
	laptopVariables = `PATH *_PROXY DOCKER_*`
	// runVariables are those that cvlab adapts to a run. One that it submits gets its own.
	runVariables = `PATH *_NUM_THREADS *_SOCKET_IFNAME WANDB_RUN_GROUP TORCH_EXTENSIONS_DIR TORCH_HOME *_HUB_CACHE TRANSFORMERS_CACHE`
)

func matches(patterns, name string) bool {
	return slices.ContainsFunc(strings.Fields(patterns), func(pattern string) bool {
		ok, _ := path.Match(pattern, strings.ToUpper(name)) // the patterns are valid
		return ok
	})
}

func isCredential(name, value string) bool {
	if matches("*_PROXY", name) { // its address may omit the scheme
		return strings.Contains(value, "@")
	}
	return credential.IsVariable(name, value) || (credential.IsName(name) && len(value) >= credential.LeastMasked && !filepath.IsAbs(value))
}

// caller is the terminal from which a submission is made.
type caller struct {
	ios       *term.IO
	variables map[string]string
	// withheld holds the variables that passVariables has left behind.
	withheld map[string]fsm.LeftCause
	// onMachine reports whether this computer is part of the cluster. Like secrets, it queries the
	// cluster.
	onMachine func() bool
	// secrets returns the stored secrets that runs in a project get.
	secrets func(project string) []api.ReceivedSecret
}

func newCaller(ctx context.Context, env *cli.Env, c *client.Client) *caller {
	t := &caller{ios: env.IO, variables: map[string]string{}}
	for _, pair := range os.Environ() {
		name, value, _ := strings.Cut(pair, "=")
		t.variables[name] = value
	}
	// The submission reports the errors of these requests.
	t.onMachine = sync.OnceValue(func() bool {
		_, err := env.LocalNode(ctx, c)
		return err == nil
	})
	t.secrets = func(project string) []api.ReceivedSecret {
		made, _ := c.Preview(ctx, api.AddRequest{Command: []string{"true"}, Project: project})
		return made.Secrets
	}
	return t
}

func (t *caller) warn(format string, args ...any) {
	fmt.Fprintf(t.ios.Stderr, "warning: %s\n", term.Plain(fmt.Sprintf(format, args...)))
}

// passVariables exports the caller's variables, or those that a Slurm script selects. It also
// filters the variables that r already exports.
func (t *caller) passVariables(r *api.AddRequest, h submittedCommand) {
	if h.spec == nil {
		return
	}
	var export sbatch.Export
	if h.spec.Sbatch {
		export = cmp.Or(sbatch.Export(t.variables["SBATCH_EXPORT"]), sbatch.Parse(h.spec.Script).Export)
	}
	offered := export.Values()
	for name, value := range t.variables {
		if export.Passes(name) && !t.isForeign(name, h.spec) {
			offered[name] = value
		}
	}
	for name, value := range r.Exported {
		if name == "PATH" && offered[name] != "" {
			value += ":" + offered[name]
		}
		offered[name] = value
	}
	if search, ok := offered["PATH"]; ok { // the run activates its environments itself
		active := append(activeEnvironments(), offered["CONDA_PREFIX"])
		isActive := func(dir string) bool {
			return filepath.Base(dir) == "bin" && slices.Contains(active, filepath.Dir(dir))
		}
		offered["PATH"] = strings.Join(slices.DeleteFunc(filepath.SplitList(search), isActive), ":")
	}
	maps.DeleteFunc(offered, func(name, _ string) bool {
		_, inSpec := h.spec.Env[name]
		_, inRequest := r.Env[name]
		return inSpec || inRequest || matches(tiedVariables, name)
	})
	r.Exported = t.exportable(offered)
}

// isForeign reports whether a variable would be wrong for a run because of where it comes from.
func (t *caller) isForeign(name string, s *fsm.Spec) bool {
	namesEnvironment := func(dir string) bool { return strings.Contains(t.variables[name], dir) }
	switch {
	case t.variables["CVLAB_EXPERIMENT"] != "" && matches(runVariables, name):
	case matches(laptopVariables, name) && !t.onMachine():
	case s.Image != "" && (matches(softwareVariables, name) || slices.ContainsFunc(activeEnvironments(), namesEnvironment)):
	default:
		return false
	}
	return true
}

// exportable returns the variables that a run may get, and records the others. The largest ones are
// the first to exceed the size limit.
func (t *caller) exportable(offered map[string]string) map[string]string {
	names := slices.Sorted(maps.Keys(offered))
	slices.SortStableFunc(names, func(a, b string) int { return len(offered[a]) - len(offered[b]) })
	exported := map[string]string{}
	t.withheld = map[string]fsm.LeftCause{}
	room := spec.MaxExported
	identifier := regexp.MustCompile(`^[A-Za-z_]\w*$`)
	ownSecrets := strings.Fields(t.variables["CVLAB_SECRETS"]) // of the run that submits
	for _, name := range names {
		value := offered[name]
		if filepath.IsAbs(value) {
			value = ship.OnMachines(value)
		}
		switch size := len(name) + len(value) + 2; {
		case !identifier.MatchString(name):
		case isCredential(name, value) || slices.Contains(ownSecrets, name):
			t.withheld[name] = fsm.LeftSecret
		case !utf8.ValidString(value) || size > room:
			t.withheld[name] = fsm.LeftValue
		default:
			exported[name] = value
			room -= size
		}
	}
	return exported
}

// noteVariables records which of the variables of passVariables the command and its sources read,
// and warns of those that the run does not get.
func (t *caller) noteVariables(r *api.AddRequest, h submittedCommand, sources []ship.Source) {
	if h.spec == nil {
		return
	}
	r.Terminal = &fsm.Terminal{}
	texts := slices.Concat(shellScripts(r, h), h.words, []string{h.text})
	for _, file := range h.scripts() {
		texts = append(texts, head(file, maxScript))
	}
	for _, source := range sources {
		texts = append(texts, source.Text)
	}
	text := pathref.WithoutComments(strings.Join(texts, "\n"))
	read := readVariables(text)
	secrets := sync.OnceValue(func() []api.ReceivedSecret { return t.secrets(h.spec.Project) })
	left := map[fsm.LeftCause][]string{}
	for _, name := range slices.Sorted(maps.Keys(t.withheld)) {
		cause := t.withheld[name]
		isNeeded := read[name] || (cause == fsm.LeftSecret && needsCredential(text, name))
		if isNeeded && !hasSecret(secrets(), name) {
			r.Terminal.Left = append(r.Terminal.Left, fsm.LeftBehind{Name: name, Cause: cause})
			left[cause] = append(left[cause], name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r.Exported)) {
		switch {
		case !read[name] || matches(softwareVariables+" PYTHONPATH", name):
		case hasSecret(secrets(), name): // it takes precedence, and readers must not see its value
			delete(r.Exported, name)
		default:
			r.Terminal.Variables = append(r.Terminal.Variables, name)
		}
	}
	if names := left[fsm.LeftSecret]; len(names) > 0 {
		t.warn("the run may need the credentials %s, which stay in this terminal; to store one: cvlab secret set %s", strings.Join(names, ", "), names[0])
	}
	if names := left[fsm.LeftValue]; len(names) > 0 {
		t.warn("the values of %s are too large or not UTF-8, so the run does not get them; pass them in a file", strings.Join(names, ", "))
	}
}

func hasSecret(secrets []api.ReceivedSecret, name string) bool {
	return slices.ContainsFunc(secrets, func(s api.ReceivedSecret) bool { return s.Name == name })
}

// readVariables returns the names that a program, a shell or Hydra reads in a text. Each pattern begins
// with a literal, which makes the search of a large project fast.
func readVariables(text string) map[string]bool {
	read := map[string]bool{}
	for _, pattern := range []string{`env(?:iron(?:\.get|\.setdefault)?)?[\[(]\s*["'](\w+)`, `ENV[\[,] *"(\w+)`, `\$\{?(?:oc\.env:)?(\w+)`} {
		for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
			read[m[1]] = true
		}
	}
	return read
}

// needsCredential reports whether a text uses the library that reads a credential by itself, as
// wandb reads WANDB_API_KEY.
func needsCredential(text, name string) bool {
	library, _, _ := strings.Cut(strings.ToLower(name), "_")
	signs := []string{"import " + library, "from " + library}
	switch {
	case matches("*_PROXY", name):
		return true
	case matches("HF_* HUGGING*", name):
		signs = []string{"from_pretrained", "load_dataset", "huggingface_hub"}
	case library == "wandb":
		signs = []string{"wandb", "Wandb"}
	}
	return slices.ContainsFunc(signs, func(sign string) bool { return strings.Contains(text, sign) })
}

// warnUserSite names the packages that the innermost of the snapshotted environments imports from
// outside its snapshot.
func (t *caller) warnUserSite(environments []string) {
	if len(environments) == 0 {
		return
	}
	if names := ship.UserPackages(environments[0]); len(names) > 0 {
		t.warn("packages in ~/.local are not copied to other machines: %s; install them into the environment with python -s -m pip install, or export PYTHONNOUSERSITE=1", ship.List(names))
	}
}

// warnDroppedHooks warns if Python will run without the hooks. In a snapshotted environment, they
// do not depend on PYTHONPATH.
func (t *caller) warnDroppedHooks(r *api.AddRequest, h submittedCommand, environments []string) {
	_, _, isCopied := spec.EnvironmentSource(r.Environment)
	commands := strings.Join(append(shellScripts(r, h), strings.Join(h.words, " ")), "\n")
	if len(environments) == 0 && !isCopied && dropsHook(commands) {
		t.warn("the command replaces PYTHONPATH or isolates Python, so cvlab may not see where a training begins or which parameters it has; write PYTHONPATH=DIR:$PYTHONPATH")
	}
}
