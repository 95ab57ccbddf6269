//go:build full

package main

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func TestTheTerminalsVariablesFollowARun(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 1, "--cpu-slots", "4")
	m := l.machines[0]
	const script = `run() { cvlab run --gpus 0 "$@"; }
rerun() { cvlab rerun -f "$@" | grep '^seed'; }
bo() { CVLAB_TOKEN=$BO_TOKEN "$@"; }
put p/train.sh 'echo "seed $SEED, $(printenv UNNAMED) [$API_TOKEN]"; echo "val_acc: 8$SEED"'; cd p
export UNNAMED=canary
API_TOKEN=x12345678 run --dry-run -- sh train.sh 2>&1 | grep -o 'secret set API_TOKEN' | uniq
for s in 1 2; do SEED=$s API_TOKEN=x12345678 run -f -- sh train.sh | grep '^seed'; done
cvlab table default | grep -o '81.50 ± 0.71'
cvlab diff 1 2 | grep -c SEED
cvlab show 2 | grep -o SEED=2
cvlab project export default -o ../export >&2; grep -rhE 'SEED=2|"SEED": "2"' ../export | tr -d ' ,' | sort
bo cvlab diff 1 2 | grep SEED || bo cvlab show --json 2 | grep SEED || echo hidden
rerun 2 --current
SEED=4 rerun 2 --current
bo rerun 2 --code .
cvlab project set default --share-code >&2
bo rerun 2
bo cvlab show 2 | grep -o SEED=2
run --key once --hold -- sh train.sh >&2; LOGIN=2 run --key once --hold -- sh train.sh >&2
put ../tools/trainer $'#!/bin/sh\necho seed in PATH'; chmod +x ../tools/trainer
PATH=$HOME/tools:$PATH run -f -- trainer | grep '^seed'`
	const want = `secret set API_TOKEN
seed 1, canary []
seed 2, canary []
81.50 ± 0.71
1
SEED=2
"SEED":"2"
exportSEED=2
hidden
seed 2, canary []
seed 4, canary []
seed ,  []
seed 2,  []
SEED=2
seed in PATH
`
	got, said := m.terminal(t, script, "BO_TOKEN="+l.tokenOf("bo"), "LC_ALL=C")
	if got != want || !strings.Contains(said, "are private") {
		t.Errorf("printed\n%s\nwant\n%s\nstderr:\n%s", got, want, said)
	}

	// The first request comes from another computer, and the second from the run's machine.
	exported := map[string]string{"HF_HOME": "/absent/ana", "LIBRARIES": "/absent/lib:/usr", "DATA": "/absent/data", "all_proxy": "localhost:1"}
	node := ""
	for _, want := range []string{"[ /usr /absent/data ]", "[/absent/ana /absent/lib:/usr /absent/data localhost:1]"} {
		d := l.waitStatus(m, l.submit(m, api.AddRequest{
			Command: []string{"sh", "-c", `echo "[$HF_HOME $LIBRARIES $DATA $all_proxy]"`}, GPUs: new(0),
			Exported: exported, Terminal: &fsm.Terminal{Node: node, Variables: []string{"DATA"}},
		}), fsm.Completed)
		if log := m.must("logs", word(d.ID)); !strings.Contains(log, want) {
			t.Errorf("from %q, the run has printed %s, want %s", node, log, want)
		}
		node = d.NodeID
	}
}
