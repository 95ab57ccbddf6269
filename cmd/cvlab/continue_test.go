//go:build full

package main

import "testing"

func TestContinueFromATerminal(t *testing.T) {
	t.Parallel()
	// start runs train.sh, which resumes by itself, for three epochs as run $a.
	const start = `mkdir project; cd project
put train.sh 'n=$(cat last.pt 2>/dev/null || echo 0)
while [ $n -lt $2 ]; do n=$((n + 1)); echo "epoch $n val_acc=0.$n"; echo $n > last.pt; done'
again() { cvlab rerun "$@" | sed -n 's/^run \([0-9]*\) added.*/\1/p'; }
curve() { cvlab metrics $1 --csv | cut -d, -f2 | tail -n +2 | xargs; }
refused() { if "$@" 2>&1 >/dev/null; then echo accepted; fi; }
commit; a=$(hold -- sh train.sh --epochs 3); finish $a >&2
`
	newLab(t, 1, "--cpu-slots", "8").machines[0].runCases(t, []terminalCase{{
		name: "one curve, and the files of both",
		script: start + `b=$(again $a --continue --set epochs=5); cvlab wait $b >&2; curve $b; curve $a
cvlab show $b | grep -c "continues  *run $a,"
c=$(again $b --set epochs=2); cvlab wait $c >&2; curve $c
cvlab get $b last.pt --attempt 1 -o old >&2; cat $(find old -name last.pt)
refused cvlab delete $a --yes | grep -c "cvlab delete $a $b"; curve $b
cvlab delete $a $b --yes >&2; refused cvlab rerun $a --continue | grep -o 'were deleted'`,
		want: "0.1 0.2 0.3 0.4 0.5\n0.1 0.2 0.3\n1\n0.1 0.2\n3\n1\n0.1 0.2 0.3 0.4 0.5\nwere deleted\n",
	}, {
		name: "a sweep with the current code",
		script: start + `sed -i 's/0\.\$n/0.${n}5/' train.sh
cvlab rerun $a --continue --current --set 'epochs=[4,5]' --json > added
for id in $(grep -o '^      "id": [0-9]*' added | tr -dc '0-9\n'); do cvlab wait $id >&2; curve $id; done`,
		want: "0.1 0.2 0.3 0.45\n0.1 0.2 0.3 0.45 0.55\n",
	}, {
		name: "a published checkpoint, and a script that changes the previous directory",
		script: start + `p=$(hold -- sh -c 'cat $CVLAB_RESUME_FROM </dev/null; echo $CVLAB_EXPERIMENT > x; mv x $CVLAB_CKPT_DIR/last.pt'); finish $p >&2
b=$(again $p --continue); cvlab logs -f $b | grep -cx $p
c=$(again $a --continue -- sh -c 'rm $CVLAB_PREVIOUS_DIR/last.pt'); cvlab wait $c >&2; cvlab get $a last.pt -o kept >&2; cat $(find kept -name last.pt)`,
		want:  "1\n3\n",
		notes: []string{"nothing left to train"},
	}, {
		name: "a program that starts over",
		script: start + `put over.sh 'for n in $(seq $2); do echo "epoch $n val_acc=0.$n"; sleep 0.2; echo $n > last.pt; done'
p=$(hold -- sh over.sh --epochs 6); finish $p >&2; b=$(again $p --continue --set epochs=8); cvlab wait $b >&2
cvlab show $b | grep -o 'but started over'; cvlab why $b | grep -c 'started over'
refused cvlab rerun $p --continue --set epochs=9 | grep -o 'started over instead of resuming'`,
		want: "but started over\n1\nstarted over instead of resuming\n",
	}, {
		name: "no start without the files of the original",
		script: start + `b=$(again $a --continue --set epochs=5 --hold); refused cvlab delete $a --yes | grep -c "run $b continues it"
cvlab cancel $b >&2; cvlab delete $a --yes >&2; cvlab retry $b >&2; cvlab wait $b >&2 || true
cvlab show $b > shown; cat shown >&2; grep -om1 "cannot continue run" shown; grep -c 'started over' shown || true`,
		want: "1\ncannot continue run\n0\n",
	}, {
		name: "a private project",
		script: start + `p=$(again $a --project hush); cvlab wait $p >&2; cvlab project readers hush --private >&2
refused cvlab rerun $p --continue --project default | grep -o 'continue it in that project'`,
		want: "continue it in that project\n",
	}, {
		name: "output outside the run directory",
		script: start + `mkdir ~/out; put out.sh 'cd $4; . $OLDPWD/train.sh'
p=$(hold -- sh out.sh --epochs 3 --output-dir ~/out); finish $p >&2
b=$(again $p --continue --set epochs=5); cvlab wait $b >&2; curve $b
cvlab files $b >&2; cvlab get $b cvlab-backup-2 -o copies >&2; cat $(find copies -name last.pt)`,
		want:  "0.1 0.2 0.3 0.4 0.5\n3\n",
		notes: []string{"saved outside its run directory"},
	}, {
		name: "an imported run",
		script: start + `p=$(again $a --project old); cvlab wait $p >&2; cvlab project export old -o ~/export >&2; cvlab delete $p --yes >&2
p=$(cvlab project import ~/export --project back | sed -n 's/.* imported as run //p')
refused cvlab rerun $p --continue | grep -o 'was imported'
b=$(again $p --continue --set epochs=5 --on-resume none); cvlab wait $b >&2; curve $b`,
		want: "was imported\n0.1 0.2 0.3 0.4 0.5\n",
	}, {
		name: "an export has the whole training",
		script: start + `put best.sh '. ./train.sh; cp last.pt best.pt'
p=$(hold --project whole -- sh best.sh --epochs 3); finish $p >&2; b=$(again $p --continue --set epochs=5); cvlab wait $b >&2
cvlab project export whole -o ~/whole >&2; cvlab delete $p $b --yes >&2
b=$(cvlab project import ~/whole/whole/$b-* --project again | sed -n 's/.* imported as run //p')
curve $b; refused cvlab get $b:best | grep -o '.attempts/1/code/best.pt'`,
		want: "0.1 0.2 0.3 0.4 0.5\n.attempts/1/code/best.pt\n",
	}, {
		name: "deleted checkpoints",
		script: start + `put best.sh '. ./train.sh; cp last.pt best.pt'
p=$(hold -- sh best.sh --epochs 3); finish $p >&2; b=$(again $p --continue --set epochs=5); cvlab wait $b >&2
cvlab delete $b --checkpoints --yes >&2
refused cvlab get $b/last.pt | grep -o 'was deleted'; refused cvlab rerun $b --continue | grep -o 'were deleted'
cvlab delete $p --checkpoints --yes >&2; refused cvlab get $p:last | grep -o 'was deleted'
curve $b; cvlab get $b:best -o best >&2; cat best/best.pt`,
		want: "was deleted\nwere deleted\nwas deleted\n0.1 0.2 0.3 0.4 0.5\n5\n",
	}, {
		name: "refusals",
		script: start + `p=$(hold -- sh -c 'echo 1 > log.txt; exit 1'); refused cvlab rerun $p --continue | grep -o 'only a finished run'
finish $p >&2 || true; refused cvlab rerun $p --continue | grep -o 'saved no checkpoint'
cvlab rerun $p --continue --on-resume none --dry-run >&2
refused cvlab rerun $a --continue --resume clean | grep -o 'add --resume in-place'
cvlab retry $p >&2; cvlab wait $p >&2 || true; cvlab show $p | grep -c 'earlier checkpoint with' || true`,
		want: "only a finished run\nsaved no checkpoint\nadd --resume in-place\n0\n",
	}, {
		name: "other guesses name the command",
		script: start + `names() { want=$1; shift; "$@" 2>&1 | grep -c "cvlab rerun $a --continue --set epochs=$want"; }
names 7 cvlab retry $a --set epochs=7; names 200 cvlab retry $a; names 200 cvlab machine resume $a
names 7 cvlab rerun $a --resume in-place --set epochs=7`,
		want: "1\n1\n1\n1\n",
	}})
}
