//go:build integration

package main

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// project writes a package with a console script for a build backend, and activates a venv that
// sees the frameworks.
const project = `$FRAMEWORKS/bin/python -m venv --system-site-packages --without-pip env; . env/bin/activate
project() {
	mkdir p; cd p; put .gitignore $'build\n*.egg-info\n.venv'
	put $1/mynet/__init__.py 'V = "submitted"
def main(): print(V)'
	put pyproject.toml "[project]
name = 'mynet'
version = '1'
scripts = {mynet = 'mynet:main'}
[build-system]
requires = []
build-backend = '$2'
$3"
}
install() { python -m pip install -q --no-index --no-build-isolation --no-deps -e . "$@" >&2; }
check() {
	a=$(hold --no-snapshot -- mynet); b=$(hold --no-snapshot -- mynet)
	find . -name __init__.py -type f -exec sed -i s/submitted/edited/ {} +
	finish $a; cd; rm -r p; finish $b
}
`

func TestRealEditableInstalls(t *testing.T) {
	t.Parallel()
	frameworks := needs.Frameworks(t)
	const twice = "submitted\nsubmitted\n"
	newLab(t, 1, "--cpu-slots", "8").machines[0].runCases(t, []terminalCase{
		{name: "setuptools pth", script: project + "project src setuptools.build_meta; install; check", want: twice},
		{name: "setuptools finder", script: project + "project . setuptools.build_meta; install; grep -q mynet ~/env/lib/*/site-packages/__editable__*finder.py; check", want: twice},
		{name: "setuptools strict", script: project + "project src setuptools.build_meta; install -C editable_mode=strict; check", want: twice},
		{name: "hatchling", script: project + "project src hatchling.build; install; check", want: twice},
		{name: "hatchling exact", script: project + "project src hatchling.build $'[tool.hatch.build]\\ndev-mode-exact = true'; install; ln -s $FRAMEWORKS/lib/python3.??/site-packages/editables ~/env/lib/*/site-packages/; check", want: twice},
		{name: "torchrun and spawn", script: project + `project src setuptools.build_meta; install
put train.py 'import multiprocessing, os, mynet
def work(): os.write(1, (mynet.V + "\n").encode())
if __name__ == "__main__":
    p = multiprocessing.get_context("spawn").Process(target=work); p.start(); p.join()'
a=$(hold --no-snapshot -- python -m torch.distributed.run --nproc-per-node 2 train.py); sed -i s/submitted/edited/ src/mynet/__init__.py
finish $a | grep -x 'submitted\|edited'`, want: twice},
		{name: "uv", script: project + `project src hatchling.build; deactivate; cd; uv() { $FRAMEWORKS/bin/uv "$@"; }
mkdir backend; for m in hatchling editables packaging pathspec pluggy trove_classifiers tomlkit; do ln -s $FRAMEWORKS/lib/python3.??/site-packages/$m backend/ || true; done
cd p; put train.py 'import subprocess, sys
if sys.argv[1:]: open(sys.argv[1]).read()
subprocess.run([sys.executable, "-c", "import mynet; mynet.main()"], check=True)'
export PYTHONPATH=~/backend; with="UV_OFFLINE=1 UV_NO_BUILD_ISOLATION=1 UV_PYTHON=$FRAMEWORKS/bin/python UV_CACHE_DIR=$HOME/cache"
env $with $FRAMEWORKS/bin/uv sync -q; mkfifo ~/gate
run="env $with $FRAMEWORKS/bin/uv run -q train.py"
a=$(hold --no-snapshot -- $run ~/gate); b=$(hold --no-snapshot -- $run); c=$(hold --no-snapshot -- $run); d=$(hold --no-snapshot -- .venv/bin/python train.py)
sed -i s/submitted/edited/ src/mynet/__init__.py
cvlab release $a >&2; exec 3> ~/gate; finish $b; finish $c; exec 3>&-; cvlab logs -f $a; finish $d`, want: strings.Repeat("submitted\n", 4)},
	}, "FRAMEWORKS="+frameworks)
}
