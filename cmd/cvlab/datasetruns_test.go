//go:build full

package main

import (
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// petsLab is three machines, of which only the first has a project with ignored data.
type petsLab struct {
	privateDisks
	noMounts bool
}

func newPetsLab(t *testing.T, o diskOptions) petsLab {
	o.args = append(o.args, "--cpu-slots", "2", "--kit-command", "find data/pets/ {config}")
	if !o.ordinary {
		o.argsOf = map[string][]string{"m1": {"--accounts", "person"}}
	}
	l := petsLab{newPrivateDisksWith(t, o), o.noMounts}
	l.mustOn(l.machines[0], `mkdir -p project/data/pets/cat project/data/pets/dog; cd project; echo data/ >.gitignore
for i in 1 2 3; do echo $i >data/pets/cat/$i.png; echo $i >data/pets/dog/$i.png; done
printf 'epoch,loss\n1,0.5\n' >data/pets/metrics.csv
echo 'echo "$CVLAB_NODE sees $(ls data/pets/*/*.png | wc -l) images"' >count.sh`)
	return l
}

// sh runs a script in the project, and checks that its output contains each of want.
func (l petsLab) sh(script string, want ...string) string {
	l.t.Helper()
	out, err := l.shellOn(l.machines[0], `cd project; run() { timeout 90 cvlab run --gpus 0 "$@"; }; `+script)
	if err != nil {
		l.t.Errorf("%s: %v\n%s", script, err, out)
		return out
	}
	for _, text := range want {
		if !strings.Contains(out, text) {
			l.t.Errorf("%s: the output lacks %q:\n%s", script, text, out)
		}
	}
	return out
}

// first returns the ID of the first experiment that out reports as added.
func (l petsLab) first(out string) uint64 {
	l.t.Helper()
	m := regexp.MustCompile(`runs? (\d+)\S* added`).FindStringSubmatch(out)
	if m == nil {
		l.t.Fatalf("nothing was submitted:\n%s", out)
	}
	id, _ := strconv.ParseUint(m[1], 10, 64)
	return id
}

func TestDatasetsFollowRuns(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	for name, o := range map[string]diskOptions{
		"root": {}, "ordinary": {ordinary: true}, "without mounts": {noMounts: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newPetsLab(t, o)
			l.registersItsData()
			l.providesAtPaths()
			l.keepsDownloadsShared()
			l.recordsVersions()
			if name == "root" {
				l.sharesWithoutCredentials()
				l.hidesCredentialsBehindAClosedHome()
				l.keepsVersionOnRetry()
			}
		})
	}
}

// registersItsData runs on data that only one machine has, first unregistered and then registered.
func (l petsLab) registersItsData() {
	l.sh(`run --dry-run -- sh count.sh`, l.local+"/project/data: used in place", "a copy of pets")
	l.sh(`run -f --device m1 -- sh count.sh`, "m1 sees 6 images")
	l.sh("cvlab dataset add pets " + l.local + "/project/data/pets")
	out := l.sh(`run -f --device m2 -- sh count.sh`, "/pets, version", "version 1, at data/pets", "m2 sees 6 images")
	if files := l.sh("cvlab files " + word(l.first(out))); strings.Contains(files, "data") || strings.Contains(out, "warning") {
		l.t.Errorf("the dataset is among the run's files, or caused a warning:\n%s\n%s", files, out)
	}
}

func (l petsLab) providesAtPaths() {
	const probe = `sh -c 'echo "found $(find "$0"/ -name "*.png" | wc -l)"; mkdir "$0/new" && find "$0"/ -name 1.png -delete && echo writable || echo protected'`
	access := "writable"
	if l.noMounts {
		access = "protected"
	}
	absolute := l.local + "/project/data/pets"
	l.sh(`run -f --device m2 --dataset pets -- `+probe+` data/pets`, "found 6", access)
	l.sh(`run -f --device m3 --dataset pets:cat=in/cats -- `+probe+` in/cats`, "found 3", access)
	l.sh(`run -f --device m3 --dataset pets=/cvlab-test/pets -- `+probe+` /cvlab-test/pets`, "found 6", access)
	l.sh(`run -f --device m2 -- `+probe+` `+absolute+`/dog`, "found 3", access)
	l.sh(`run -f --machines 2 --dataset pets -- sh -ec 'test -s data/pets/cat/1.png'`)
	l.sh(`printf '#!/bin/sh\n#SBATCH -J x\nsh count.sh\n' >job.sh; run -f --device m3 --sbatch job.sh`, "m3 sees 6 images")
	l.sh(`printf 'agent: any\ncvlab: {datasets: [pets]}\n' >kit.yaml; run -f --yes --device m2 kit.yaml; rm kit.yaml`, "data/pets/dog/3.png")
	if l.noMounts {
		l.sh(`run -f --device m1 -- sh count.sh`, "m1 sees 6 images", "could modify it")
		l.sh(`! run -f --device m2 --dataset pets -- touch data/pets/a.lock`, "/pets is read-only on m2", "--local-data "+absolute)
	} else {
		l.sh(`chmod -R a+w data/pets; cvlab dataset update pets; run -f --device m1 --dataset pets -- `+probe+` `+absolute, "found 6", access)
	}
	// The server finds absolute paths in requests of other clients.
	id := l.submit(l.machines[0], api.AddRequest{Device: "m3", GPUs: new(0), Command: []string{"cat", absolute + "/cat/2.png"}})
	if d := l.waitStatus(l.machines[0], id, fsm.Completed); len(d.Spec.Inputs) != 1 || d.Spec.Inputs[0].Path != absolute {
		l.t.Errorf("inputs of a REST submission: %+v", d.Spec.Inputs)
	}
}

// keepsDownloadsShared puts a dataset at a path that the user's data/ lacks.
func (l petsLab) keepsDownloadsShared() {
	l.sh(`chmod a+w data; echo 'ls data/extra/cat; cat data/mnist || echo "downloaded on $CVLAB_NODE" >data/mnist' >get.sh
for machine in m2 m1; do run -f --device $machine --dataset pets=data/extra -- sh get.sh; done; rm get.sh data/mnist`, "3.png\ndownloaded on m2")
	l.sh("test ! -e data/extra || rmdir data/extra; ls data", "pets")
}

func (l petsLab) recordsVersions() {
	m := l.machines[0]
	old := l.first(l.sh(`run -f --device m2 -- sh count.sh`))
	l.sh(`echo 4 >data/pets/cat/4.png; cvlab dataset update pets`)
	unheld := l.first(l.sh(`run -f --device m1 -- sh count.sh`, "m1 sees 7 images"))
	l.sh(`echo five | tee data/pets/cat/4.png >data/pets/cat/5.png; cvlab dataset update pets`)
	again := l.first(l.sh("cvlab rerun " + word(old)))
	l.sh("cvlab logs -f "+word(again)+"; cvlab show "+word(again), "m2 sees 6 images", "/pets, version "+strconv.Itoa(l.get(m, old).Spec.Inputs[0].Version))
	l.sh("! cvlab rerun "+word(unheld), "no machine holds version", "pass --dataset")
	l.sh("cvlab logs -f "+word(l.first(l.sh("cvlab rerun --dataset pets "+word(unheld)))), "m1 sees 8 images")
}

// sharesWithoutCredentials has a second account use weights from a private directory.
func (l petsLab) sharesWithoutCredentials() {
	l.sh(`cd; repo=private/hf/hub/models--lab--tiny; mkdir -p $repo/blobs $repo/refs $repo/snapshots/abc
echo weights >$repo/blobs/1; echo abc >$repo/refs/main; ln -s ../../blobs/1 $repo/snapshots/abc/model.bin; echo hf_secret >private/hf/token
cvlab dataset add hf private/hf; chmod 711 private`)
	bo := "export CVLAB_TOKEN=" + regexp.MustCompile(`cvu_\S+`).FindString(l.sh("cvlab token create --user bo")) + "; "
	l.sh(bo+"! run --dataset hf -- true", "not shared with you")
	l.sh("cvlab dataset share hf --lab")
	for _, machine := range []string{"m1", "m2"} {
		out := l.sh(bo+`run -f --device `+machine+` --dataset hf -- sh -ec 'cat data/hf/token || true; cd $HF_HUB_CACHE; mkdir -p .locks
cd models--lab--tiny; cat snapshots/$(cat refs/main)/model.bin; echo def >refs/main; echo more >blobs/2'`, "weights")
		if strings.Contains(out, "hf_secret") {
			l.t.Errorf("the token is visible on %s:\n%s", machine, out)
		}
	}
	l.sh("cd ~/private/hf/hub/models--lab--tiny; cat refs/main; test ! -e blobs/2", "abc")
}

// hidesCredentialsBehindAClosedHome has another account read an original that only a mount reaches.
func (l petsLab) hidesCredentialsBehindAClosedHome() {
	l.sh(`owner=$(run -f --device m1 -- id -u | grep -xE '[0-9]+')
cd; umask 022; mkdir -p closed/birds/sub; chown "$owner" closed; chmod 700 closed; cd closed/birds
echo sparrow >sub/a.txt; echo K=dummy | tee .env sub/.env >sub/kaggle.json; cvlab dataset add birds . --lab`)
	cy := "export CVLAB_TOKEN=" + regexp.MustCompile(`cvu_\S+`).FindString(l.sh("cvlab token create --user cy")) + "; "
	for flags, at := range map[string]string{
		"birds": "data/birds", "birds --no-code": "data/birds", "birds=in/b": "in/b", "birds=data/pets": "data/pets",
		"birds:sub=in/b": "in/b/..", "birds=/cvlab-test/b": "/cvlab-test/b",
	} {
		const read = `sh -c 'cd -P "$0"; cat .env sub/.env sub/kaggle.json; cat sub/a.txt' `
		if out := l.sh(cy+"run -f --device m1 --dataset "+flags+" -- "+read+at, "sparrow"); strings.Contains(out, "dummy") {
			l.t.Errorf("--dataset %s exposes a credential file:\n%s", flags, out)
		}
	}
}

// keepsVersionOnRetry checks that a later attempt on another machine gets the version of the first.
func (l petsLab) keepsVersionOnRetry() {
	first := l.machines[0]
	second := l.machines[1]
	third := l.machines[2]
	first.must("machine", "drain", first.Name)
	first.must("machine", "drain", third.Name)
	id := l.first(l.sh(`run --dataset pets -- sh -ec 'echo state >last.pt; echo $CVLAB_NODE >>"$0/$CVLAB_EXPERIMENT"
until [ -e "$0/go" ]; do sleep 0.1; done; . ./count.sh' ` + l.witness + ` count.sh`))
	l.eventually(time.Minute, "the first attempt", func() bool { return len(l.witnessed(id)) == 1 })
	first.must("dataset", "sync", "pets", third.Name)
	l.sh(`echo 6 >data/pets/cat/6.png; cvlab dataset update pets; ! cvlab dataset rm pets --yes`)
	first.must("machine", "resume", third.Name)
	first.must("machine", "drain", second.Name, "--now", "--yes")
	l.eventually(time.Minute, "the second attempt", func() bool { return len(l.witnessed(id)) == 2 })
	l.letGo()
	l.sh("cvlab logs -f "+word(id), "m3 sees 8 images")
}
