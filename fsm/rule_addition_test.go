package fsm_test

import (
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

func additionCommands() map[string]fsm.Command {
	token := fsm.Token{RecoveryEpoch: 1, Index: 42}
	node := "NODEIDNODEIDNODEIDNODEIDNO"
	return map[string]fsm.Command{
		"observe-received":    &fsm.Observe{Token: token, Node: node, Received: "train\nlr\t0.1\t--lr"},
		"submit-unused":       &fsm.Submit{Spec: fsm.Spec{Project: "p", Unused: []string{"lr"}, ReadsConfig: true}},
		"observe":             &fsm.Observe{Token: token, Node: node, Rejected: message.New("resume.rejected_idle"), Outside: []string{"/exp"}, Unsaved: true},
		"copy-kit":            &fsm.CopyKit{Batch: 7, Code: "c", Tree: "t"},
		"start-addition":      &fsm.Start{Token: token, Node: node, Addition: &fsm.Addition{Via: fsm.ViaOption, Args: []string{"--resume"}, Program: "train 1", Automatic: true, Tentative: true}},
		"submit-on-resume":    &fsm.Submit{Spec: fsm.Spec{Project: "p", OnResume: "{checkpoint}", Fingerprint: "f", TTY: true}},
		"annotate-on-resume":  &fsm.Annotate{Experiments: []uint64{7}, OnResume: fsm.OnResumeNone},
		"retry-datasets":      &fsm.Retry{Experiments: []uint64{7}, Datasets: []fsm.DatasetChoice{{Dataset: pets, Version: 2, Replaces: "/data"}}},
		"retry-needs":         &fsm.Retry{Experiments: []uint64{7}, OnResume: "-r", Needs: map[uint64]fsm.Needs{7: {Device: fsm.Device{Kind: fsm.DeviceCPU}, CPUs: 2}}},
		"project-rules":       &fsm.SetProject{Name: "p", AddRules: []string{"AP {AP}"}, RemoveRules: []string{"F {f1}"}, MetricOfRule: true},
		"project-environment": &fsm.SetProject{Name: "p", Environment: new("a:~/env")},
		"submit-exported":     &fsm.Submit{Spec: fsm.Spec{Project: "p", Exported: map[string]string{"FOLD": "3"}, Unstartable: true}},
		"tree-home":           &fsm.RegisterTree{Node: "a", Home: "/home/ana"},
		"project-on-resume":   &fsm.SetProject{Name: "p", OnResume: new("-r")},
	}
}

func TestAdditionsNeedTheirVersion(t *testing.T) {
	l := foundedAs(t, fsm.Version17)
	for _, c := range additionCommands() {
		l.refuses(c, "state.version_too_low")
	}
}

// A rejected attempt is neither a result nor a failure, and passes no files on.
func additionsAreRejected(t *testing.T) *lab {
	l := slicingLab(t)
	why := message.New("resume.rejected_optimizer")
	for _, class := range []fsm.Class{fsm.ClassCompleted, fsm.ClassUserError, fsm.ClassPreempted} {
		id := l.submitWith(undeclared)
		first := l.runOn(id)
		l.ok(&fsm.Observe{Token: first, Node: "a", Rejected: why})
		wantEqual(t, "rejection without an addition", l.state.View().Attempt(first).Rejected.IsZero(), true)
		l.finish(first, fsm.ClassNodeLost)

		second := l.ok(&fsm.Assign{Experiment: id, Node: "a", GPUs: []string{"a-0"}}).Token
		l.ok(&fsm.Start{Token: second, Node: "a", BootID: "boot", Restored: &fsm.Restored{Token: first}, Addition: &fsm.Addition{Automatic: true, Tentative: true}})
		l.ok(&fsm.Observe{Token: second, Node: "a", Rejected: why})
		l.finish(second, class)
		wantEqual(t, "status", l.experiment(id).Status, fsm.Pending)
		wantEqual(t, "failures", l.experiment(id).Failures, 0)

		third := l.run(id, "a", "a-0")
		v := l.state.View()
		ancestors := v.Ancestors(v.Attempt(third))
		if len(ancestors) != 1 || ancestors[0].Token != first || v.FallsBack(v.Attempt(third)).Token != second {
			t.Errorf("after %s, the ancestors are %+v", class, ancestors)
		}
		l.finish(third, fsm.ClassCompleted)
	}
	return l
}

func proofFollowsTheFingerprint(t *testing.T) *lab {
	l := slicingLab(t)
	with := func(fingerprint string) uint64 {
		return l.submitWith(func(s *fsm.Spec) { undeclared(s); s.Fingerprint = fingerprint })
	}
	l.observe(with("a"), fsm.VerdictResumed)
	same := with("a")
	l.wantResumable(t, same, fsm.ResumableObserved)
	l.wantResumable(t, with("b"), fsm.ResumableUnknown)
	l.observe(with("b"), fsm.VerdictStartedOver)
	l.wantResumable(t, same, fsm.ResumableObserved)
	l.ok(&fsm.Annotate{Experiments: []uint64{same}, OnResume: fsm.OnResumeNone})
	l.wantResumable(t, same, fsm.ResumableUnknown)
	return l
}
