//go:build full

package nodetest_test

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// twoMachines starts a lab whose experiments are submitted through the first machine.
func twoMachines(t *testing.T) (*sharedLab, *nodetest.Lab) {
	t.Helper()
	lab := nodetest.Start(t, 2)
	return &sharedLab{Node: lab.Nodes[0], t: t, gates: t.TempDir()}, lab
}

// in returns a copy of the lab for a subtest.
func (l *sharedLab) in(t *testing.T) *sharedLab {
	return &sharedLab{Node: l.Node, t: t, gates: l.gates}
}

// file returns the content of a file of an attempt, where 0 is the newest.
func (l *sharedLab) file(q client.FilesQuery, name string) string {
	l.t.Helper()
	r, _, err := l.Client().OpenFile(l.t.Context(), q, name, 0)
	if err != nil {
		l.t.Fatalf("%s of attempt %d: %v", name, q.Attempt, err)
	}
	defer r.Close()
	text, err := io.ReadAll(r)
	if err != nil {
		l.t.Fatal(err)
	}
	return string(text)
}

// origins summarizes how the attempts of an experiment started.
func origins(d api.Detail) string {
	var words []string
	for _, a := range d.Attempts {
		switch {
		case a.Clean != "":
			words = append(words, "clean")
		case a.Restored != nil:
			words = append(words, "from"+strconv.Itoa(a.Restored.Attempt))
		default:
			words = append(words, "new")
		}
	}
	return strings.Join(words, " ")
}

func TestResumeInPlace(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	// With a second machine, these failures can make one look faulty, which refunds a retry.
	lab := newSharedLab(t, 24)
	for name, c := range map[string]struct {
		script  string
		retries int
		resume  string
		status  fsm.Status
		origins string
		output  string // of the last attempt
		hint    string
		note    string // in the first line of its output
	}{
		"an attempt that saves nothing passes the files on": {
			script: `case $CVLAB_ATTEMPT in
				1) mkdir out; echo 50 > out/epoch; echo x > out/old; touch -d @1500000000 out/epoch; ln -s epoch out/last; echo k > $CVLAB_CKPT_DIR/k; exit 1;;
				2) rm out/old; exit 1;;
				esac; ls out; cat out/last $CVLAB_CKPT_DIR/k; stat -c %Y out/epoch`,
			retries: 2, status: fsm.Completed, origins: "new from1 from2", output: "epoch\nlast\n50\nk\n1500000000\n",
		},
		"the previous directory can be copied": {
			script:  `[ $CVLAB_ATTEMPT = 1 ] && mkdir out && echo 50 > out/epoch && exit 1; cp -r $CVLAB_PREVIOUS_DIR/out . && cat out/epoch`,
			retries: 1, status: fsm.Completed, origins: "new from1", output: "50\n",
		},
		"the best checkpoint comes with the published one": {
			script: `[ -n "$CVLAB_RESUME_FROM" ] && cat $CVLAB_RESUME_FROM best && exit
				echo best > best; echo last > part; mv part $CVLAB_CKPT_DIR/last; exit 1`,
			retries: 1, status: fsm.Completed, origins: "new from1", output: "last\nbest\n",
		},
		"files beside the checkpoint copy are inherited": {
			script: `case $CVLAB_ATTEMPT in
				1) echo last > part; mv part $CVLAB_CKPT_DIR/last; exit 1;;
				2) echo final > $(dirname $CVLAB_RESUME_FROM)/final; exit 1;;
				esac; cat resume/*`,
			retries: 2, status: fsm.Completed, origins: "new from1 from2", output: "final\nlast\n",
		},
		"files that are named like those of cvlab": {
			script:  `echo $CVLAB_ATTEMPT | tee -a resume.json gang.json .done-stage1 >> $CVLAB_CKPT_DIR/.done-1; [ $CVLAB_ATTEMPT = 3 ] && cat *.json .done-* $CVLAB_CKPT_DIR/.done-* | tr -d '\n'`,
			retries: 2, status: fsm.Completed, origins: "new from1 from2", output: "123123123123",
		},
		"files beyond a limit are reported": {
			script:  `[ $CVLAB_ATTEMPT = 2 ] && exec cat saved; echo 50 > saved; mkdir -p $(printf 'd/%.0s' $(seq 64)); exit 1`,
			retries: 1, status: fsm.Completed, origins: "new from1", output: "50\n", note: "exceed the limits",
		},
		"change times follow modification times": {
			script:  `[ $CVLAB_ATTEMPT = 2 ] && exec ls -ct e*; for i in 8 9 10 11; do echo x > e$i; touch -d @$((i-8)) e$i; done; exit 1`,
			retries: 1, status: fsm.Completed, origins: "new from1", output: "e11\ne10\ne9\ne8\n",
		},
		"a refusal is followed by a clean start": {
			script:  `mkdir out || exit 1; echo $CVLAB_ATTEMPT > out/a; [ $CVLAB_ATTEMPT != 1 ] && cat out/a $CVLAB_PREVIOUS_DIR/out/a`,
			retries: 1, status: fsm.Completed, origins: "new from1 clean", output: "3\n1\n",
		},
		"exit code 0 stays a success": {
			script:  `[ -e out ] && echo "out already exists, skipping" && exit; echo x > out; [ $CVLAB_ATTEMPT != 1 ]`,
			retries: 1, status: fsm.Completed, origins: "new from1", output: "out already exists, skipping\n", hint: "cvlab rerun",
		},
		"inherited checkpoints are not discarded": {
			script:  `[ -e last.pt ] && echo "File exists"; [ -e last.pt ] || echo 4 > last.pt; exit 1`,
			retries: 1, status: fsm.Failed, origins: "new from1", output: "File exists\n", hint: "--resume clean",
		},
		"a clean start resumes from the published checkpoint": {
			script: `mkdir out || exit 1; [ -n "$CVLAB_RESUME_FROM" ] && exec cat "$CVLAB_RESUME_FROM"
				echo 4 | tee out/log > out/new.tmp; mv out/new.tmp "$CVLAB_CKPT_DIR/last.pt"; exit 1`,
			retries: 1, status: fsm.Completed, origins: "new from1 clean", output: "4\n",
		},
		"a crash after an epoch is no refusal": {
			script:  `echo x > out; echo "Epoch 5/9"; echo "File exists"; exit 1`,
			retries: 1, status: fsm.Failed, origins: "new from1", output: "Epoch 5/9\nFile exists\n",
		},
		"a clean start that fails alike is not repeated, and loses nothing": {
			script:  `[ $CVLAB_ATTEMPT = 1 ] && echo 50 > saved && exit 1; cat saved; mkdir . 2>&1 | grep -o "File exists"; exit 1`,
			retries: 2, status: fsm.Failed, origins: "new from1 clean from1", output: "50\nFile exists\n",
		},
		"a crash after progress keeps the files": {
			script:  `echo $CVLAB_ATTEMPT >> last.pt; [ $CVLAB_ATTEMPT = 3 ] && exec cat last.pt; mkdir .`,
			retries: 2, status: fsm.Completed, origins: "new from1 from2", output: "1\n2\n3\n",
		},
		"the option selects clean starts": {
			script:  `echo $CVLAB_ATTEMPT$CVLAB_RESUME_FROM >> a; cp a part; mv part $CVLAB_CKPT_DIR/last; [ $CVLAB_ATTEMPT != 1 ] && cat a`,
			retries: 1, resume: fsm.ResumeClean, status: fsm.Completed, origins: "new clean", output: "2\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := lab.in(t)
			id := l.submit("ana", "export LC_ALL=C\n"+c.script, api.AddRequest{GPUs: new(0), Retries: &c.retries, Resume: c.resume})
			d := l.WaitStatus(id, c.status)
			if got := origins(d); got != c.origins {
				t.Errorf("the attempts started as %q, want %q", got, c.origins)
			}
			if !strings.Contains(d.Message+d.Conditions.Find(api.ConditionWarning).Message, c.hint) {
				t.Errorf("%q lacks the hint %q", d.Message+d.Conditions.Find(api.ConditionWarning).Message, c.hint)
			}
			got := l.Output(id)
			if first, rest, _ := strings.Cut(got, "\n"); c.note != "" {
				if got = rest; !strings.Contains(first, c.note) {
					t.Errorf("%q lacks the note %q", first, c.note)
				}
			}
			if got != c.output {
				t.Errorf("the last attempt printed %q, want %q", got, c.output)
			}
		})
	}
}

func TestRetrySelectsHowToResume(t *testing.T) {
	t.Parallel()
	l := newSharedLab(t, 24)
	id := l.submit("ana", `echo $CVLAB_ATTEMPT >> a; exit 1`, api.AddRequest{})
	for _, mode := range []string{"", fsm.ResumeClean, fsm.ResumeInPlace} {
		l.WaitStatus(id, fsm.Failed)
		if _, err := l.Client().Bulk(t.Context(), api.BulkRequest{Action: "retry", IDs: []uint64{id}, Resume: mode}); err != nil {
			t.Fatal(err)
		}
	}
	l.WaitStatus(id, fsm.Failed)
	for i, want := range []string{"1\n", "1\n2\n", "3\n", "3\n4\n"} {
		if got := l.file(client.FilesQuery{ID: id, Attempt: i + 1}, "a"); got != want {
			t.Errorf("attempt %d has %q, want %q", i+1, got, want)
		}
	}
	if _, err := l.Client().Bulk(t.Context(), api.BulkRequest{Action: "retry", IDs: []uint64{id}, Resume: "fresh"}); err == nil || !strings.Contains(err.Error(), "in-place or clean") {
		t.Errorf("an unknown mode: %v", err)
	}
}

// The first attempt logs steps 1 to 4 with the best value at step 2, and the second trains steps 4
// and 5.
func TestCurvesOfInheritedFiles(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	lab, _ := twoMachines(t)
	const head, first, rest = `step,acc\n`, `1,0.1\n2,0.9\n3,0.3\n`, `4,0.4\n5,0.5\n`
	for name, c := range map[string]struct{ dir, second string }{
		"appended":             {".", `printf '` + rest + `' >> metrics.csv`},
		"rewritten":            {".", `printf '` + head + first + rest + `' > metrics.csv`},
		"replaced":             {".", `printf '` + head + rest + `' > metrics.csv`},
		"left alone":           {"version_0", `mkdir ../version_1; printf '` + head + rest + `' > ../version_1/metrics.csv`},
		"checkpoint directory": {"$CVLAB_CKPT_DIR", `printf '` + rest + `' >> metrics.csv`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := lab.in(t)
			script := `mkdir -p ` + c.dir + `; cd ` + c.dir + `; [ $CVLAB_ATTEMPT = 1 ] && printf '` + head + first + `4,0.95\n' > metrics.csv && exit 1; ` + c.second
			id := l.submit("ana", script, api.AddRequest{GPUs: new(0), Retries: new(1)})
			d := l.WaitStatus(id, fsm.Completed)
			if diff := cmp.Diff(map[string]api.Value{"acc": {Last: 0.5, Min: 0.1, Max: 0.9}}, d.Metrics); diff != "" {
				t.Errorf("summary (-want +got):\n%s", diff)
			}
			got, err := l.Client().Metrics(t.Context(), id, 0, 100)
			if err != nil || len(got.Series) != 1 || !slices.Equal(got.Series[0].Steps, []api.Number{1, 2, 3, 4, 5}) {
				t.Errorf("curves: %+v, %v", got.Series, err)
			}
		})
	}
}

func TestGangResumesInPlace(t *testing.T) {
	t.Parallel()
	l, _ := twoMachines(t)
	id := l.submit("ana", `cat model-* rng > seen 2>/dev/null
		[ $NODE_RANK = 0 ] && rm -f model-* && echo model $CVLAB_ATTEMPT > model-$CVLAB_ATTEMPT
		echo rank $NODE_RANK of $CVLAB_ATTEMPT > rng
		touch $GATES/$CVLAB_EXPERIMENT-wrote-$CVLAB_ATTEMPT-$NODE_RANK
		await wrote-$CVLAB_ATTEMPT-$((1 - NODE_RANK)); [ $CVLAB_ATTEMPT = 3 ]`, api.AddRequest{Nodes: 2, Retries: new(2)})
	l.WaitStatus(id, fsm.Completed)
	for rank := range 2 {
		if got, want := l.file(client.FilesQuery{ID: id, Rank: rank}, "seen"), "model 2\nrank "+strconv.Itoa(rank)+" of 2\n"; got != want {
			t.Errorf("rank %d found %q, want %q", rank, got, want)
		}
	}
}

// The job saves once more after the daemon has stopped, and the machine goes down in order.
func TestRebootKeepsTheLastCheckpoint(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l, lab := twoMachines(t)
	id := l.start("ana", `[ -n "$CVLAB_RESUME_FROM" ] && exec cat $CVLAB_RESUME_FROM
		save() { echo $1 > part; mv part $CVLAB_CKPT_DIR/last; }
		echo $PPID > $GATES/supervisor; save 1; await again; save 2; touch $GATES/saved; await end`, api.AddRequest{})
	until(t, "the first checkpoint", func(context.Context) bool { return len(l.View().Checkpoints(id)) == 1 })
	first := l.attempts(id)[0]
	host := lab.Nodes[slices.IndexFunc(lab.Nodes, func(m *nodetest.Node) bool { return m.ID() == first.Node })]
	host.Stop()
	l.open(id, "again")
	waitFile(t, filepath.Join(l.gates, "saved"))
	text, err := os.ReadFile(filepath.Join(l.gates, "supervisor"))
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(pid, syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	until(t, "the end of the supervisor", func(context.Context) bool {
		alive, err := supervisor.Alive(filepath.Join(host.DataDir(), "attempts", first.Token.String()))
		return err == nil && !alive
	})
	host.Reboot()
	until(t, "the end of the first attempt", func(context.Context) bool { return !l.attempts(id)[0].Open() })
	if second := l.complete(id, fsm.ClassPreempted)[1]; second.Node != first.Node {
		t.Error("the run did not return to its machine")
	}
	if got := l.Output(id); got != "2\n" {
		t.Errorf("it resumed from %q, want the last checkpoint", got)
	}
}

func TestTheTimeUntilARebootIsNotCharged(t *testing.T) {
	t.Parallel()
	l := newSharedLab(t, 24)
	// The job takes its supervisor down with it, as a power cut does.
	id := l.start("ana", `[ $CVLAB_ATTEMPT = 2 ] && exit; await cut; echo last; kill -9 $PPID`, api.AddRequest{})
	first := l.attempts(id)[0]
	l.Stop()
	l.open(id, "cut")
	until(t, "the end of the supervisor", func(context.Context) bool {
		alive, err := supervisor.Alive(filepath.Join(l.DataDir(), "attempts", first.Token.String()))
		return err == nil && !alive
	})
	l.Reboot()
	until(t, "the end of the first attempt", func(context.Context) bool { return !l.attempts(id)[0].Open() })
	if a := l.attempts(id)[0]; a.Class != fsm.ClassNodeLost || a.Offline <= 0 {
		t.Errorf("it ended as %q after being offline for %d ns", a.Class, a.Offline)
	}
}

func TestARetryGetsChangesToTheShippedCode(t *testing.T) {
	t.Parallel()
	l := newSharedLab(t, 24)
	code := ship(t, newPerson(t, l.Node, "ana").Client, "", map[string]string{"cfg": "old\n", "todo": "x\n"})
	id := l.submit("ana", `case $CVLAB_ATTEMPT in
		1) cp -p cfg copy; echo new > cfg; touch -r copy cfg; rm todo; exit 1;;
		2) exit 1;;
		esac; cat * > ../seen`, api.AddRequest{GPUs: new(0), Retries: new(2), Code: code})
	l.WaitStatus(id, fsm.Completed)
	if got := l.file(client.FilesQuery{ID: id}, "seen"); got != "new\nold\n" {
		t.Errorf("the third attempt saw %q", got)
	}
}
