//go:build full

package main

import (
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

func TestASubmissionNamesTheMachineOfItsEnvironment(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := environmentLab{privateDisks: newPrivateDisksWith(t, diskOptions{ordinary: true, args: []string{"--cpu-slots", "2"}})}
	first, second := l.machines[0], l.machines[1]
	l.mustOn(first, `mkdir -p env/bin env/conda-meta; printf '#!/bin/sh\necho "trained $1 on $CVLAB_NODE"\n' > env/bin/trainer; chmod +x env/bin/trainer; cvlab machine drain m1`)
	l.mustOn(second, `mkdir -p project/logs; cd project; touch train.py logs/old; echo logs > .gitignore`)
	sh := func(script string, want ...string) string {
		t.Helper()
		out := l.mustOn(second, `exec 2>&1; cd project; run() { cvlab run --gpus 0 "$@"; }; `+script)
		l.expect(script, out, want...)
		return out
	}
	sh(`run --dry-run -- trainer`, "cannot start", "has trainer in its PATH")
	waiting := word(l.idIn(sh(`run --python ~/env -- trainer`, "cannot start", "--python m1:"+l.local+"/env")))
	sh(`! run --python m1:~/other -- trainer`, "m1 has no venv or conda environment ~/other")
	sh(`cvlab logs -f `+word(l.idIn(sh(`cvlab rerun --device m3 --python m1:~/env `+waiting, "environment m1:"))), "on m3")

	sh(`cvlab project set vision --python m1:~/env`, "no runs yet")
	sh(`run -f --project vision --device m2 -- trainer train.py`, "trained train.py on m2")
	if out := sh(`VIRTUAL_ENV=/laptop run --project vision -- trainer train.py`, "0 B new", "env (unchanged)"); strings.Count(out, "\n") != 2 {
		t.Errorf("a repeated submission printed:\n%s", out)
	}

	sh(`printf '#!/bin/sh\n#SBATCH --export=ALL,MODE=fast\necho "got $FOLD $MODE [$HF_TOKEN] [$CUDA_VISIBLE_DEVICES]"\n' > job.sh`)
	const got = "got {config.yaml} fast [] []"
	job := word(l.idIn(sh(`FOLD={config.yaml} HF_TOKEN=hf_12345678 CUDA_VISIBLE_DEVICES=7 UNPRINTED=canary run -f --sbatch job.sh`, "HF_TOKEN", got)))
	sh(`cvlab logs -f `+word(l.idIn(sh(`cvlab rerun `+job))), got)
	sh(`! cvlab show --json ` + job + ` | grep canary`)
	sh(`cvlab project set default --share-code`)
	token := strings.TrimSpace(second.must("token", "create", "--user", "bo", "--role", "member"))
	sh(`cvlab logs -f `+word(l.idIn(sh(`CVLAB_TOKEN=`+token+` cvlab rerun `+job))), got)

	first.kill()
	sh(`run -f --project vision -- trainer again`, "m1 does not respond, so the snapshot of m1:~/env", "trained again")
	sh(`! run --python m1:~/other -- trainer`, "no machine that is online holds")
}

func TestARunWaitsForTheSourceOfItsEnvironment(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	noRoom := map[string][]string{"m3": {"--cache-size", "3MiB"}} // or it would become a second source
	l := environmentLab{privateDisks: newPrivateDisksWith(t, diskOptions{ordinary: true, args: []string{"--cpu-slots", "1"}, argsOf: noRoom})}
	source := l.machines[0]
	target := l.machines[1]
	const install = `mkdir -p env/bin env/conda-meta; head -c 4000000 /dev/urandom > env/weights
		printf '#!/bin/sh\necho "trained with %s"\n' "$VERSION" > env/bin/trainer; chmod +x env/bin/trainer`
	l.mustOn(source, install, "VERSION=the snapshot")
	l.mustOn(target, install, "VERSION=the machine's own")

	target.kill()
	id := word(l.idIn(l.mustOn(source, "cvlab run --gpus 0 --device m2 --python m1:~/env -- trainer")))
	source.kill()
	target.restart()
	l.eventually(time.Minute, "the run to wait for m1", func() bool {
		why, _ := l.shellOn(target, "cvlab why "+id)
		return strings.Contains(why, "while m1 is offline") && strings.Contains(why, "cvlab rerun "+id+" --current")
	})
	source.restart()
	l.expect("the output", l.mustOn(target, "cvlab logs -f "+id), "trained with the snapshot")
}
