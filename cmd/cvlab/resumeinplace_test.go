//go:build full

package main

import "testing"

// The commands show what a user needs to know about a run that resumes in place.
func TestResumeInPlaceFromATerminal(t *testing.T) {
	t.Parallel()
	newLab(t, 1, "--cpu-slots", "4").machines[0].runCases(t, []terminalCase{{
		name: "changed files win over the shipped code",
		script: `mkdir -p project/tools; cd project; put tools/changed shipped; put tools/same shipped
put tools/train.sh 'if [ ! -d out ]; then mkdir out; echo best > out/best.pt; cp -p same out/copy; echo changed > changed; exit 1; fi
cat changed same out/copy $CVLAB_PREVIOUS_DIR/out/best.pt'
commit; cd tools; id=$(hold --retries 1 -- sh train.sh); cvlab release $id >&2; cvlab wait $id >&2; cvlab logs $id
cvlab show $id | grep -o 'restarted with the files of attempt 1, as of'; cvlab files $id | grep -o 'out/best.pt'`,
		want: "changed\nshipped\nshipped\nbest\nrestarted with the files of attempt 1, as of\nout/best.pt\n",
	}, {
		name: "shipped links and directories stay as the job left them",
		script: `mkdir -p links/empty; cd links; put a a; put b b; ln -s a latest; ln -s a gone; ln -s a same
put train.sh 'case $CVLAB_ATTEMPT in 1) ln -sfn b latest; rm gone; rmdir empty; exit 1;; 2) exit 1;; esac; ls; cat latest same'
commit; id=$(hold --retries 2 -- sh train.sh); cvlab release $id >&2; cvlab wait $id >&2; cvlab logs $id | grep -o 'absent: [a-z/]*\|^[a-z.]*$'`,
		want: "absent: code/gone\na\nb\nlatest\nsame\ntrain.sh\nb\na\n",
	}, {
		name: "names that are not UTF-8",
		script: `mkdir names; cd names; put train.sh 'd=$(printf "\260\241"); mkdir -p $d; echo $CVLAB_ATTEMPT >> $d/$d.csv; [ $CVLAB_ATTEMPT = 2 ]'
commit; id=$(hold --retries 1 -- sh train.sh); cvlab release $id >&2; cvlab wait $id >&2
cvlab files $id | grep -ao '^code/[^ ]*csv'; cvlab get $id -o got >&2; cat got/code/$(printf '\260\241/\260\241').csv`,
		want: "code/\ufffdB0\ufffdA1/\ufffdB0\ufffdA1.csv\n1\n2\n",
	}, {
		name: "clean starts",
		script: `id=$(hold --retries 1 -- sh -c 'LC_ALL=C mkdir out && echo $CVLAB_ATTEMPT > out/a$CVLAB_ATTEMPT; exit 1')
cvlab release $id >&2; cvlab wait $id >&2 || true; cvlab retry $id --resume clean >&2; cvlab wait $id >&2 || true
cvlab show $id | grep -o 'clean start, because [a-z0-9 ]*' | uniq | head -2; cvlab files $id --attempt 1 | grep -o out/a1`,
		want: "clean start, because attempt 2 refused the existing output\nclean start, because the resume option is clean\nout/a1\n",
	}})
}
