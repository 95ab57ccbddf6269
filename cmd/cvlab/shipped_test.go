//go:build full

package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// terminal runs a bash script as a user would type it, in a new directory with its own home, and
// returns its output and what it printed to stderr. The script may call these functions:
//
//	put FILE TEXT   writes a file
//	hold ARG...     submits a held experiment and prints its ID
//	finish ID       releases it and prints its output
func (m *machine) terminal(t testing.TB, script string, env ...string) (stdout, stderr string) {
	t.Helper()
	const functions = `set -e
put() { mkdir -p "$(dirname "$1")"; printf '%s\n' "$2" > "$1"; }
hold() { cvlab run --gpus 0 --hold "$@" | sed -n 's/^run \([0-9]*\) added.*/\1/p'; }
finish() { cvlab release "$1" >&2; cvlab logs -f "$1"; }
commit() { git init -q; git add -A; git -c user.name=a -c user.email=a@example.org commit -qm start; }
`
	home, bin := t.TempDir(), t.TempDir()
	m.lab.must(os.Symlink(m.lab.program(), filepath.Join(bin, "cvlab")))
	cmd := exec.CommandContext(t.Context(), "bash", "-c", functions+script)
	cmd.Dir = home
	cmd.Env = append(processes.Environment(), "CVLAB_DATA_DIR="+m.Dir, "HOME="+home, "PATH="+bin+":"+os.Getenv("PATH"), "PYTHONDONTWRITEBYTECODE=1")
	cmd.Env = append(cmd.Env, env...)
	var out, errs bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &errs
	if err := cmd.Run(); err != nil {
		t.Fatalf("%v\n%s%s", err, &out, &errs)
	}
	return out.String(), errs.String()
}

type terminalCase struct {
	name, script, want string
	notes              []string
}

func (m *machine) runCases(t *testing.T, cases []terminalCase, env ...string) {
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			got, said := m.terminal(t, c.script, env...)
			if got != c.want {
				t.Errorf("printed\n%s\nwant\n%s\nstderr:\n%s", got, c.want, said)
			}
			for _, note := range c.notes {
				if !strings.Contains(said, note) {
					t.Errorf("stderr lacks %q:\n%s", note, said)
				}
			}
		})
	}
}

func TestTheShippedCodeIsTheCodeThatRuns(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	python := needs.Python(t, "venv")
	newLab(t, 1, "--cpu-slots", "8").machines[0].runCases(t, []terminalCase{{
		name: "editable installs",
		script: `$PYTHON -m venv --without-pip env; . env/bin/activate; site=$(echo $PWD/env/lib/*/site-packages)
put other/theirs.py ''; echo $PWD/other > $site/theirs.pth
mkdir "my project"; cd "my project"; put .gitignore $'build\n_version.py\n*.egg-info'
for m in src/plain/__init__ lib/mapped/__init__ lib/strict ns/space/part; do put $m.py 'V = "submitted"'; done
put src/plain/_version.py 'V = "built"'; put src/plain.egg-info/PKG-INFO $'Name: plain\nVersion: 7'
echo "$PWD/src" > $site/easy-install.pth
mkdir -p build/__editable__.s; ln -s "$PWD/lib/strict.py" build/__editable__.s/; echo "$PWD/build/__editable__.s" > $site/s.pth
echo "$PWD/ns" > $site/ns.pth
echo 'import __editable___m_finder' > $site/m.pth
put $site/__editable___m_finder.py "import sys, importlib.util as u
MAPPING = {'mapped': '$PWD/lib/mapped'}
class F:
    def find_spec(name, path=None, target=None):
        return u.spec_from_file_location(name, MAPPING[name] + '/__init__.py') if name in MAPPING else None
sys.meta_path.append(F)"
put src/plain/main.py 'import subprocess, sys
subprocess.run([sys.executable, "-c", """import plain._version, mapped, strict, space.part, importlib.metadata as m
print(plain.V, mapped.V, strict.V, space.part.V, plain._version.V, m.version("plain"))"""], cwd="/", check=True)'
a=$(hold -- python -m plain.main); b=$(hold -- python -m plain.main)
find . -name '*.py' -type f -exec sed -i s/submitted/edited/ {} +
finish $a; cd; rm -r "my project"; finish $b`,
		want:  strings.Repeat("submitted submitted submitted submitted built 7\n", 2),
		notes: []string{"installed in editable mode but not uploaded", "/other\n"},
	}, {
		name: "absolute paths",
		script: `put p/job.sh 'echo submitted $(cat "$1"); echo result > "$3"'; put p/conf/a.yaml 'lr: 1'; put p/out.txt old; cd p
a=$(hold -- sh $PWD/job.sh $PWD/conf/a.yaml --out $PWD/out.txt)
b=$(hold -- bash -c "cd / && sh $PWD/job.sh ~/p/conf/a.yaml - /dev/null")
put ../c.yaml "base: $PWD/conf/a.yaml
cvlab: {command: 'sh $PWD/job.sh \$(sed -n \"s/^base: //p\" \$CVLAB_CONFIG) - /dev/null'}"
c=$(hold ../c.yaml)
commit; cd; d=$(hold -- sh $PWD/p/job.sh $PWD/p/conf/a.yaml - /dev/null)
put p/job.sh 'echo edited'; put p/conf/a.yaml 'lr: 2'
for id in $a $b $c $d; do finish $id; done; cat p/out.txt
put loose.sh 'echo loose'; finish $(hold -- sh $PWD/loose.sh)`,
		want:  strings.Repeat("submitted lr: 1\n", 4) + "result\nloose\n",
		notes: []string{"runs use their own copy of", "/p/out.txt\n", "which contains the script", "/loose.sh\n"},
	}, {
		name: "subdirectory",
		script: `mkdir r; cd r; put .gitignore $'weights\nlocal.txt'; put common/word submitted; put weights/w linked; put tools/local.txt with
put eval.sh 'cat ../common/word'
put tools/job.sh 'cat ../common/word ../weights/w local.txt; git log -1 --format=%s; git status --short; basename $CVLAB_CODE_DIR; echo best > best.pt'
commit; cd tools
a=$(hold --with local.txt -- sh job.sh); b=$(hold -- sh ../eval.sh)
put ../common/word edited; finish $a; finish $b
cvlab get $a code/tools/best.pt -o ~/new >&2; cvlab get $a code/best.pt -o ~/old >&2; cat ~/new/best.pt ~/old/best.pt
put use.sh 'cat in.pt'; c=$(hold --file in.pt=$a/code/best.pt -- sh use.sh); finish $c; cvlab files $c | grep -c in.pt || true
finish $(cvlab rerun $b --hold --code . | sed -n 's/^run \([0-9]*\) added.*/\1/p')
truncate -s 2G ../large; put here.sh 'basename $PWD'; finish $(hold -- sh here.sh)`,
		want:  "submitted\nlinked\nwith\nstart\ntools\nsubmitted\nbest\nbest\nbest\n0\nedited\ncode\n",
		notes: []string{"shipping the whole repository", "runs start in tools", "warning: cannot upload all of"},
	}, {
		name: "home is a repository",
		script: `put private x; put p/src/job.sh 'cd $CVLAB_CODE_ROOT; ls'; mkdir p/exp; commit
cd p/src; finish $(hold -- sh job.sh); cd ../exp; finish $(hold -- sh ../src/job.sh)`,
		want: "job.sh\nexp\nsrc\n",
	}, {
		name: "program of an environment",
		script: `mkdir p; cd p; $PYTHON -m venv --without-pip .venv; put train.py 'print("trained")'
a=$(hold -- .venv/bin/python train.py); finish $a; cvlab show $a --json | grep -q "\"environment\": \"$PWD/.venv\""`,
		want: "trained\n",
	}, {
		name: "environments of uv",
		script: `put p/uv.lock ''; cd p; put job.sh 'echo $UV_PROJECT_ENVIRONMENT > $1/$2; [ $(readlink .venv) = $UV_PROJECT_ENVIRONMENT ]; [ $2 != a ] || cat $1/gate'
mkfifo ~/gate; a=$(hold -- sh job.sh ~ a); b=$(hold -- sh job.sh ~ b); c=$(hold -- sh job.sh ~ c)
cvlab release $a >&2; exec 3> ~/gate; finish $b; finish $c; exec 3>&-; cvlab logs -f $a
cmp -s ~/a ~/b || echo separate; cmp ~/b ~/c && echo reused`,
		want: "separate\nreused\n",
	}}, "PYTHON="+python)
}

// A run reads the ignored files that it names, but not an old checkpoint. Only readers of its code
// see the list of them.
func TestNamedFilesFollowARun(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 1, "--cpu-slots", "2")
	got, said := l.machines[0].terminal(t, `mkdir p; cd p; put .gitignore $'pretrained/\n.env\nlocal.yaml\nckpt.pt'
put pretrained/backbone.pth weights; put .env API_KEY=canary-0123456789; put local.yaml 'lr: 0.5'; put ckpt.pt old
put train.py 'import os
for name in ".env", "local.yaml", "pretrained/backbone.pth":
    print(open(name).read().strip())
print("resumed" if os.path.exists("ckpt.pt") else "fresh")
open("ckpt.pt", "w").write("new")'
commit
cvlab run --dry-run --gpus 0 -- $PYTHON train.py >preview; grep -E '^  (shipped|left)' preview | grep -v code >../list; rm preview
id=$(hold -- $PYTHON train.py); put local.yaml 'lr: 1'; finish $id | tail -3
cvlab show $id | grep -E '^(shipped|left)' | grep -v code | tr -s ' ' | diff -b - <(sed 's/^ *//' ../list); tr -s ' ' <../list
cvlab rerun $id --current -f | grep lr:
put eval.py 'open("ckpt.pt").read(); open("ckpt.pt", "w")'; cvlab run -f --gpus 0 -- $PYTHON eval.py 2>&1 | grep -c 'pass --with ckpt.pt' || true
export CVLAB_TOKEN=$BO; { cvlab logs $id; cvlab show --json $id; } >../seen; grep -c 'canary\|local.yaml' ../seen || true`,
		"PYTHON="+needs.Python(t, "venv"), "BO="+l.tokenOf("bo"))
	const want = `lr: 0.5
weights
fresh
 shipped .env
 shipped local.yaml
 shipped pretrained/backbone.pth
 left behind ckpt.pt: an output of an earlier training; to ship it, pass --with ckpt.pt
lr: 1
1
0
`
	if got != want || strings.Contains(said, "note:") {
		t.Errorf("printed\n%s\nwant\n%s\nstderr:\n%s", got, want, said)
	}
}
