//go:build full

package main

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// dailyProject creates a repository with a training in a subdirectory, and activates a venv. has
// checks that its input contains each argument.
const dailyProject = `has() { local text; text=$(cat); for part; do grep -qF -- "$part" <<<"$text" || { echo "no $part in: $text" >&2; return 1; }; done; }
augs() { rm -rf "$site"/augs-*; put "$site/augs-$1.dist-info/METADATA" "Name: augs"$'\n'"Version: $1"; }
$PYTHON -m venv --without-pip venv; . venv/bin/activate; site=$(echo "$PWD"/venv/lib/*/site-packages); augs 1.0
mkdir project; cd project; put .gitignore local.txt; put tools/local.txt ignored
put tools/train.py 'import os, sys
from importlib.metadata import version
print("augs", version("augs"), open("local.txt").read().strip())
os.makedirs("checkpoints", exist_ok=True)
for epoch, acc in (1, 0.7), (2, 0.9), (3, 0.8):
    prnt(f"epoch {epoch}/3 val_acc={acc}")
    with open(f"checkpoints/epoch_{epoch}.pth.tar", "w") as f:
        print("epoch", epoch, "lr", sys.argv[2], file=f)'
commit; cd tools
`

// A member submits, fails, fixes, reruns, compares and downloads.
func TestDailyLoopInATerminal(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	python := needs.Python(t, "venv")
	l := newLab(t, 1, "--cpu-slots", "2")
	m := l.machines[0]
	got, said := m.terminal(t, dailyProject+`
cvlab run --gpus 0 python3 train.py --lr 1 2>&1 | has 'cvlab run --gpus 0 -- python3 train.py --lr 1'
cvlab run --gpus 0 --name first --with local.txt --set lr=0.25 -f -- python3 train.py --lr {lr} 2>&1 | has NameError
cvlab rerun first --dry-run 2>&1 | has 'Reusing the code and environment of run 1' 'train.py --lr 0.25'

sed -i s/prnt/print/ train.py
cvlab retry first 2>&1 | has 'without your changes: tools/train.py' 'cvlab rerun 1 --current'
cvlab logs -f 1 2>&1 | has NameError
augs 2.0
cvlab rerun 1 --code . --dry-run 2>&1 | has 'using the environment of run 1' 'installed augs==2.0'
cvlab rerun 1 --current --dry-run -- python3 train.py --lr 3 2>&1 | has 'shipped      code /' 'Would snapshot' 'train.py --lr 3'
cvlab rerun first --current --name a:b --set lr=0.75 -f | head -2; cvlab wait 2 >&2
cvlab diff 1 2 | has lr 0.25 0.75 train.py

deactivate; cd ~
cvlab retry first --current; cvlab logs -f 3 | has 'augs 2.0' 'epoch 3/3'
cvlab retry 3 --current 2>&1 | has 'not failed or cancelled'

cvlab files 2 | has epoch_1.pth.tar epoch_3.pth.tar
cvlab get a:b:best 2>&1 | has 'val_acc was best' guess; cat epoch_2.pth.tar
cvlab get 3:last >&2; cat epoch_3.pth.tar
cvlab get 2 checkpoints/epoch_1.pth.tar >&2; cat epoch_1.pth.tar
cvlab get sweep:3:best -o sweep >&2; cvlab get 3:checkpoints -o sweep >&2; cat sweep/epoch_2.pth.tar sweep/checkpoints/epoch_1.pth.tar
cvlab get 2 '*.tar' 2>&1 | has 'matches 3 files'
$PYTHON -c 'import io, json, os, urllib.request as r, zipfile
def get(path: str) -> bytes:
    headers = {"Authorization": "Bearer " + os.environ["CVLAB_TOKEN"]}
    return r.build_opener(r.ProxyHandler({})).open(r.Request(os.environ["CVLAB_SERVER_URL"] + path, headers=headers)).read()
print(get("/api/queue/2/files/checkpoints/epoch_3.pth.tar").decode(), end="")
archive = get(json.loads(get("/api/locate?source=2/checkpoints"))["url"])
print(len(zipfile.ZipFile(io.BytesIO(archive)).namelist()), "zipped")'

cd project; cvlab rerun 2 -- sh -c 'echo 1 > z.txt; echo written; exec sleep 600' >&2
until cvlab logs 4 2>&1 | grep -qx written; do sleep 0.1; done
cvlab files 4 | grep -o 'z.txt\|train.py'
cvlab get 4 -o ~/running >&2; (cd ~/running; find code -type f); cvlab cancel 4 >&2

cvlab rerun 2 --hold >&2; augs 3.0; touch -d tomorrow "$site"/augs-*
cvlab rerun 5 --dry-run 2>&1 | has 'installed augs==3.0'
`, "PYTHON="+python, "CVLAB_SERVER_URL=http://"+m.HTTP, "CVLAB_TOKEN="+l.tokenOf("ana"))
	const want = `run 2 added to the queue: a:b
augs 2.0 ignored
run 3 added to the queue in place of 1; it starts from the beginning
epoch 2 lr 0.75
epoch 3 lr 0.25
epoch 1 lr 0.75
epoch 2 lr 0.25
epoch 1 lr 0.25
epoch 3 lr 0.75
3 zipped
z.txt
train.py
code/tools/z.txt
`
	if got != want {
		t.Errorf("printed\n%s\nwant\n%s\nstderr:\n%s", got, want, said)
	}
	if user := l.get(m, 3).User; user != "ana" {
		t.Errorf("the loop ran as %s, want the member ana", user)
	}
}

// A program that saves one file whenever it improves gives no sign that the file is its best.
func TestOnlyCheckpointIsDownloadedAsAGuess(t *testing.T) {
	t.Parallel()
	m := newLab(t, 1, "--cpu-slots", "1").machines[0]
	m.must("run", "--follow", "--no-code", "--", "sh", "-c", "echo epoch 1/2 val_acc=0.9; echo w >model.pt; echo epoch 2/2 val_acc=0.5")
	out, errs, code := m.cvlab("get", "1:best", "-o", t.TempDir())
	if code != 0 || !strings.Contains(out+errs, "model.pt") || !strings.Contains(out+errs, "it is a guess") {
		t.Errorf("get: exit code %d\n%s%s", code, out, errs)
	}
	if _, errs, code := m.cvlab("run", "--no-code", "--file", "m=1:best", "--", "true"); code == 0 || !strings.Contains(errs, "cannot identify") {
		t.Errorf("run: exit code %d\n%s", code, errs)
	}
}
