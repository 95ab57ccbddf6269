//go:build full

package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
)

// fillEnvironment adds to $env a compiled extension, a module that the test edits,
// a console script, and an editable install of the project in ~/project.
const fillEnvironment = `
site=$("$env/bin/python" -c 'import sysconfig; print(sysconfig.get_path("purelib"))')
cat > ext.c <<'END'
#include <stddef.h>
extern void *PyModule_Create2(void *, int);
extern int PyModule_AddIntConstant(void *, const char *, long);
static struct { long count; void *type, *init; long index; void *copy; const char *name, *doc; long size; void *rest[5]; }
	module = {1, NULL, NULL, 0, NULL, "ext", NULL, -1};
void *PyInit_ext(void) { void *m = PyModule_Create2(&module, 1013); PyModule_AddIntConstant(m, "ANSWER", 42); return m; }
END
gcc -shared -fPIC -o "$site/ext.so" ext.c
echo 'STATE = "submitted"' > "$site/edited.py"
mkdir -p project/src; echo "$HOME/project/src" > "$site/mynet.pth"; echo 'NAME = "mynet"' > project/src/mynet.py
printf '#!%s/bin/python\nprint("console script")\n' "$env" > "$env/bin/tool"; chmod +x "$env/bin/tool"
cat > project/train.py <<'END'
import ctypes, os, sqlite3, ssl, subprocess, sys
import edited, ext, mynet
print("result", os.environ["CVLAB_NODE"], ext.ANSWER, edited.STATE, mynet.NAME, flush=True)
subprocess.run(["tool"], check=True)
print("prefix", sys.prefix)
print("stdlib", os.__file__)
print("certificates", ssl.get_default_verify_paths().openssl_cafile)
print("writable", os.access(os.path.dirname(edited.__file__), os.W_OK))
END
`

const (
	systemPython = "/usr/bin/python3"
	createVenv   = `env=$HOME/venv; ` + systemPython + ` -m venv --without-pip "$env"`
	inVenv       = `env=$HOME/venv; . "$env/bin/activate"; cd project; `
)

// editEnvironment ends a submission whose run changes a module in place, and adds a program.
const editEnvironment = ` --gpus 0 -- python -c 'import edited, os, sys
open(edited.__file__, "w").write("STATE = \"edited\"")
os.symlink("/bin/echo", sys.prefix + "/bin/added")
os.system("added install\"ed\"; python " + sys.argv[1])' train.py`

// replacePythonPath ends a submission whose run sees no GPU only if the hooks load without
// PYTHONPATH.
const replacePythonPath = ` --gpus 0 -- env PYTHONPATH=. CUDA_VISIBLE_DEVICES=0 python -c 'import os; print("sees [%s]" % os.getenv("CUDA_VISIBLE_DEVICES"))'`

func needsVenv(t *testing.T) {
	t.Helper()
	needs.Program(t, systemPython, "python3")
	needs.Program(t, "gcc", "gcc")
}

// environmentLab is a lab in which only the first machine has the environment.
type environmentLab struct {
	privateDisks
	user  []string // variables that select the submitting user
	enter string   // activates the environment and enters the project
}

func newEnvironmentLab(t *testing.T, o diskOptions, create, enter string) environmentLab {
	t.Helper()
	o.args = append(o.args, "--cpu-slots", "2")
	l := environmentLab{privateDisks: newPrivateDisksWith(t, o), enter: enter}
	l.mustOn(l.machines[0], create+fillEnvironment)
	if !o.ordinary {
		l.user = []string{"CVLAB_TOKEN=" + strings.TrimSpace(l.machines[0].must("token", "create", "--user", "ana-travels", "--role", "member"))}
	}
	return l
}

// sh runs a script in the environment, and checks that its output contains each of want.
func (l environmentLab) sh(script string, want ...string) string {
	l.t.Helper()
	out := l.mustOn(l.machines[0], l.enter+script, l.user...)
	l.expect(script, out, want...)
	return out
}

func (l environmentLab) expect(what, out string, want ...string) {
	l.t.Helper()
	for _, text := range want {
		if !strings.Contains(out, text) {
			l.t.Errorf("%s: no %q in:\n%s", what, text, out)
		}
	}
}

func (l environmentLab) idIn(out string) uint64 {
	l.t.Helper()
	m := regexp.MustCompile(`run (\d+) added`).FindStringSubmatch(out)
	if m == nil {
		l.t.Fatalf("nothing was submitted:\n%s", out)
	}
	id, err := strconv.ParseUint(m[1], 10, 64)
	l.must(err)
	return id
}

// travels checks that the environment works on all machines as it was submitted. prefix begins the
// path at which the other machines provide it.
func (l environmentLab) travels(prefix string) {
	l.t.Helper()
	const train = " --gpus 0 -- python train.py"
	if out := l.sh("cvlab run --dry-run"+train, "Would snapshot"); strings.Contains(out, " new)") {
		l.t.Errorf("a dry run took a snapshot:\n%s", out)
	}
	l.sh("cvlab run -f --device m2"+train, " new)\n", "result m2 42 submitted mynet", "console script", "prefix "+prefix)
	// The machine with the original gives the same result.
	l.sh("cvlab run -f --device m1"+train, "(unchanged)", "result m1 42 submitted mynet", "prefix "+l.local)
	if strings.HasPrefix(prefix, l.local) {
		for _, machine := range []string{"m1", "m2"} { // the later runs must not see this
			l.sh("cvlab run -f --device "+machine+editEnvironment, "result "+machine+" 42 edited", "installed")
		}
	} else {
		l.sh("! cvlab run -f --device m2"+editEnvironment, "is read-only on m2", "--no-snapshot")
	}
	first := l.idIn(l.sh("cvlab run --hold --device m1"+train, "(unchanged)"))
	third := l.idIn(l.sh("cvlab run --hold --device m3" + train))
	l.sh(`sed -i s/submitted/changed/ "$env"/lib/python3*/site-packages/edited.py`)
	for node, id := range map[string]uint64{"m1": first, "m3": third} {
		l.sh("cvlab release "+word(id)+"; cvlab logs -f "+word(id), "result "+node+" 42 submitted mynet", "console script")
	}
	l.sh("cvlab run -f --device m2"+train, " new)\n", "result m2 42 changed mynet")
	l.sh("cvlab show "+word(third), l.local)

	l.wipe(l.machines[0])
	second := l.machines[1]
	again := l.idIn(l.mustOn(second, "cvlab rerun --device m2 "+word(third), l.user...))
	l.waitStatus(second, again, fsm.Completed)
	l.expect("the rerun", second.must("logs", word(again)), "result m2 42 submitted mynet")
}

// keepsPrivate checks that another account can reach no copy of the environment on a root node.
func (l environmentLab) keepsPrivate(m *machine) {
	l.t.Helper()
	out := l.mustOn(m, `for f in $(find "$CVLAB_DATA_DIR" -name edited.py); do
		setpriv --reuid 30999 --regid 30999 --clear-groups sh -c 'if [ -r "$0" ] || [ -w "${0%/*}" ]; then echo "open $0"; else echo closed; fi' "$f"; done`)
	if strings.Contains(out, "open") || !strings.Contains(out, "closed") {
		l.t.Errorf("the copies on %s, for another account:\n%s", m.Name, out)
	}
}

func TestAVenvTravels(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	needsVenv(t)
	person := map[string][]string{"m1": {"--accounts", "person"}}
	for name, o := range map[string]diskOptions{
		"root": {argsOf: person}, "ordinary": {ordinary: true}, "without mounts": {argsOf: person, noMounts: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newEnvironmentLab(t, o, createVenv, inVenv)
			second, third := l.machines[1], l.machines[2]
			// One machine has another environment at the path.
			l.mustOn(third, createVenv+`; echo 'STATE = "other"' > "$(echo "$env"/lib/*/site-packages)/edited.py"`)
			if !o.ordinary {
				// The other has no Python, and a closed directory in place of the home.
				l.mustOn(second, `for d in /usr/lib/python3.*; do mount -t tmpfs none "$d"; done; chmod 700 "$HOME"`)
			}
			prefix := l.local + "/venv\n"
			if o.noMounts {
				prefix = second.args[1]
			}
			l.travels(prefix)
			l.expect("the machine's own", l.mustOn(third, `venv/bin/python -c 'import edited; print(edited.STATE)'`), "other")
			if !o.ordinary {
				l.keepsPrivate(second)
			}
		})
	}
}

func TestAnIdenticalEnvironmentIsNotCopied(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	needsVenv(t)
	l := newEnvironmentLab(t, diskOptions{ordinary: true}, createVenv, inVenv)
	second := l.machines[1]
	l.mustOn(second, createVenv+fillEnvironment)
	const train = " --device m2 --gpus 0 -- python train.py"
	l.sh("cvlab run -f"+train, "result m2 42 submitted", "stdlib /usr/lib", "writable True")
	l.sh("cvlab run -f --device m2"+editEnvironment, "result m2 42 edited", "installed")
	l.sh("cvlab run -f --device m2"+replacePythonPath, "sees []")
	l.mustOn(second, "grep submitted venv/lib/*/site-packages/edited.py; test ! -e venv/bin/added; test ! -e venv/lib/*/site-packages/cvlab-hooks.pth")
	copies := strings.Fields(l.mustOn(second, `find "$CVLAB_DATA_DIR" -name edited.py`))
	if len(copies) != 1 || !strings.Contains(copies[0], "/environment-writes-1/") {
		t.Errorf("m2 should have only the file that a run edited, but has %q", copies)
	}
	// Once that machine's environment changes, a waiting run gets a copy after all.
	id := word(l.idIn(l.sh("cvlab run --hold" + train)))
	l.mustOn(second, "sed -i s/submitted/changed/ venv/lib/python3*/site-packages/edited.py")
	l.sh("cvlab release "+id+"; cvlab logs -f "+id, "result m2 42 submitted", "writable True")
	l.sh("cvlab run -f --device m2"+replacePythonPath, "sees []")
}

func TestSnapshotsNeverStopASubmission(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	needsVenv(t)
	platform := filepath.Join(t.TempDir(), "old.json")
	if err := os.WriteFile(platform, []byte(`{"platform": {"glibc": "2.3"}}`), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(filepath.Dir(platform), 0o755); err != nil {
		t.Fatal(err)
	}
	l := newEnvironmentLab(t, diskOptions{ordinary: true, argsOf: map[string][]string{"m3": {"--sim-file", platform}}}, createVenv, inVenv)
	const train = " --gpus 0 -- python train.py"
	for _, flag := range []string{"--no-snapshot", `--python "$env"`} {
		if out := l.sh("cvlab run -f "+flag+train, "result m1"); strings.Contains(out, "/venv (") {
			t.Errorf("%s took a snapshot:\n%s", flag, out)
		}
	}
	l.sh(`echo x > "$env/lib/closed"; chmod 0 "$env/lib/closed"; cvlab run -f`+train+`; rm -f "$env/lib/closed"`, "is not copied to other machines", "closed", "result m1")
	l.sh(`pth=$(echo "$env"/lib/*/site-packages)/other.pth; mkdir -p ~/other; echo ~/other > "$pth"; cvlab run -f`+train+`; rm "$pth"`,
		"editable installs outside the uploaded code", "result m1")

	// A program's environment travels without being active.
	l.sh(`deactivate; cvlab run -f --device m2 --gpus 0 -- "$env/bin/python" train.py`, "result m2", "writable True")
	// The only machine that may run the script cannot load the environment, so the run waits.
	id := word(l.idIn(l.sh(`echo 'echo "ran in [$VIRTUAL_ENV]"' > job.sh; cvlab run --device m3 --gpus 0 -- sh job.sh`, "/venv (")))
	l.sh("cvlab why "+id, "has glibc 2.3", "cvlab rerun "+id+" --python "+l.local+"/venv")
	l.mustOn(l.machines[2], createVenv)
	l.sh("cvlab cancel "+id+"; cvlab rerun -f "+id+` --python "$env"`, "ran in ["+l.local+"/venv]")
}

func TestAScriptActivatesACondaEnvironment(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := environmentLab{privateDisks: newPrivateDisksWith(t, diskOptions{ordinary: true, args: []string{"--cpu-slots", "1"}})}
	l.enter = `export CONDA_EXE=$HOME/conda/bin/conda CONDA_PREFIX=$HOME/conda; cd project; `
	const install = `install() { mkdir -p conda/bin conda/condabin conda/conda-meta conda/pkgs conda/etc/profile.d conda/envs/$1/bin conda/envs/$1/conda-meta
		echo "conda() { echo base of $1; PATH=$HOME/conda/envs/\$2/bin:\$PATH; }" > conda/etc/profile.d/conda.sh
		printf '#!/bin/sh\necho "trained in %s"\n' $1 > conda/envs/$1/bin/trainer; chmod +x conda/envs/$1/bin/trainer; }; `
	l.mustOn(l.machines[0], install+`install vision; echo x > conda/pkgs/download; mkdir project
		printf 'conda activate vision\ntrainer\necho sees $(ls ~/conda/envs) $(ls ~/conda/pkgs 2>/dev/null) only\n' > project/job.sh`)
	l.mustOn(l.machines[2], install+"install speech")
	l.sh("cvlab run -f --gpus 0 --device m2 -- bash job.sh", "base of vision", "trained in vision", "sees vision only")
	// The machine's own environments stay visible below the snapshot of the base.
	l.sh("cvlab run -f --gpus 0 --device m3 -- bash job.sh", "base of vision", "trained in vision", "sees speech vision only")
}
