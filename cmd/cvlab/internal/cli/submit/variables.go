package submit

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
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
	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/fsm/sbatch"
	"github.com/deveronica/cvlab/fsm/spec"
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
		MASTER_ADDR MASTER_PORT NNODES RANK NODE_RANK LOCAL_RANK WORLD_SIZE LOCAL_WORLD_SIZE PET_*`
	// relevantVariables commonly change what a training does.
	relevantVariables = `NCCL_* GLOO_* HF_* HUGGINGFACE_* TRANSFORMERS_* TOKENIZERS_* TORCH_* PYTORCH_* CUDA_* CUDNN_* CUBLAS_* TF_* XLA_* JAX_*
		WANDB_* MLFLOW_* *_NUM_THREADS LD_LIBRARY_PATH LD_PRELOAD PYTHONPATH PYTHONHASHSEED HTTP_PROXY HTTPS_PROXY ALL_PROXY`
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

// passVariables exports the caller's variables for a Slurm script, and names those that matter to a
// submission but do not reach it. It also filters the variables that r already exports.
func (t *caller) passVariables(r *api.AddRequest, h submittedCommand) {
	if h.spec == nil {
		return
	}
	offered := map[string]string{}
	var lost []string
	if h.spec.Sbatch {
		export := cmp.Or(sbatch.Export(t.variables["SBATCH_EXPORT"]), sbatch.Parse(h.spec.Script).Export)
		offered = export.Values()
		for name, value := range t.variables {
			if export.Passes(name) {
				offered[name] = value
			}
		}
	} else {
		lost = t.relevant(r, h)
		if value := t.variables["PYTHONNOUSERSITE"]; value != "" { // see warnUserSite
			offered["PYTHONNOUSERSITE"] = value
		}
	}
	for name, value := range r.Exported {
		if name == "PATH" && offered[name] != "" {
			value += ":" + offered[name]
		}
		offered[name] = value
	}
	var withheld []string
	r.Exported, withheld = t.exportable(offered, h.spec.Image != "")
	lost = append(lost, withheld...)
	slices.Sort(lost)

	secrets := sync.OnceValue(func() []api.ReceivedSecret { return t.secrets(h.spec.Project) })
	var plain, credentials, parts []string
	for _, name := range slices.Compact(lost) {
		_, set := h.spec.Env[name]
		switch {
		case set || r.Env[name]+r.Exported[name] != "":
		case !isCredential(name, cmp.Or(offered[name], t.variables[name])):
			plain = append(plain, name)
		case !slices.ContainsFunc(secrets(), func(s api.ReceivedSecret) bool { return s.Name == name }):
			credentials = append(credentials, name)
		}
	}
	if len(plain) > 0 {
		parts = append(parts, fmt.Sprintf(`%s (to pass one: --env %s="$%[2]s")`, strings.Join(plain, ", "), plain[0]))
	}
	if len(credentials) > 0 {
		parts = append(parts, fmt.Sprintf("the credentials %s (to store one: cvlab secret set %s)", strings.Join(credentials, ", "), credentials[0]))
	}
	if len(parts) > 0 {
		t.warn("variables of this terminal that are not passed to the run: %s", strings.Join(parts, "; "))
	}
}

// exportable returns the variables that a run may get, and the names of the others that the user
// might miss. The largest ones are the first to exceed the size limit.
func (t *caller) exportable(offered map[string]string, image bool) (exported map[string]string, withheld []string) {
	names := slices.Sorted(maps.Keys(offered))
	slices.SortStableFunc(names, func(a, b string) int { return len(offered[a]) - len(offered[b]) })
	exported = map[string]string{}
	room := spec.MaxExported
	identifier := regexp.MustCompile(`^[A-Za-z_]\w*$`)
	for _, name := range names {
		value := offered[name]
		foreign := image || !t.onMachine()
		size := len(name) + len(value) + 2
		switch {
		case matches(tiedVariables, name) || !identifier.MatchString(name) || (foreign && matches("PATH", name)):
		case isCredential(name, value) || !utf8.ValidString(value) || size > room, foreign && value == t.variables[name] && isLocalPath(value):
			withheld = append(withheld, name)
		case name == "PATH": // the run activates its environments itself
			dirs := slices.DeleteFunc(filepath.SplitList(value), func(dir string) bool { return environmentOf(filepath.Join(dir, "python")) != "" })
			exported[name] = strings.Join(dirs, ":")
			room -= size
		default:
			exported[name] = value
			room -= size
		}
	}
	return exported, withheld
}

// isLocalPath reports whether a value lists a file of this computer outside the current directory.
func isLocalPath(value string) bool {
	return slices.ContainsFunc(filepath.SplitList(value), func(name string) bool {
		if !filepath.IsAbs(name) || strings.HasPrefix(name, "//") {
			return false
		}
		_, err := os.Stat(name)
		return err == nil && !contains(".", name)
	})
}

// relevant returns the caller's variables that a submission probably reads, except those that the
// run sets in the same way.
func (t *caller) relevant(r *api.AddRequest, h submittedCommand) (names []string) {
	texts := slices.Concat(shellScripts(r, h), h.words, []string{h.text})
	for _, file := range h.scripts() {
		texts = append(texts, head(file, maxScript))
	}
	read := map[string]bool{}
	for _, m := range regexp.MustCompile(`(?:(?:environ(?:\.get|\.setdefault)?|getenv)[\[(]\s*["']|\$\{?(?:oc\.env:)?)(\w+)`).FindAllStringSubmatch(strings.Join(texts, "\n"), -1) {
		read[m[1]] = true
	}
	for name, value := range t.variables {
		mayBeRead := read[name] || matches(relevantVariables, name)
		if value != "" && name != "PATH" && mayBeRead && !matches(tiedVariables, name) && !t.follows(name, r) {
			names = append(names, name)
		}
	}
	return names
}

// follows reports whether a variable comes from /etc/environment, or from the activation of one of
// a request's environments.
func (t *caller) follows(name string, r *api.AddRequest) bool {
	assignment := regexp.MustCompile(`(?m)^[^#\n]*\b` + regexp.QuoteMeta(name) + `(?:=|"\s*:)(.*)`)
	sets := func(file string) bool {
		return slices.ContainsFunc(assignment.FindAllStringSubmatch(head(file, maxScript), -1), func(m []string) bool {
			return strings.Contains(m[1], t.variables[name]) || strings.ContainsAny(m[1], `$\`) // or computes it
		})
	}
	for _, dir := range append([]string{r.Environment}, r.ActiveEnvironments...) {
		files, _ := fs.Glob(os.DirFS(dir), "etc/conda/[ae]*.d/*") // activate.d and env_vars.d
		if slices.ContainsFunc(append(files, "conda-meta/state", "bin/activate"), func(file string) bool { return dir != "" && sets(filepath.Join(dir, file)) }) {
			return true
		}
	}
	return sets("/etc/environment") && t.onMachine()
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
