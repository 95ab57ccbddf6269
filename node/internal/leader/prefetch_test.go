package leader

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// addPets registers a dataset on gpu1, and returns a spec that needs it on gpu2.
func (l *lab) addPets() (fsm.DatasetName, fsm.Spec) {
	name := fsm.DatasetName{Owner: "ana", Name: "pets"}
	l.must(&fsm.AddDataset{Name: name.Name, Node: gpu1, Path: "/data/pets", Tree: fsm.TreeInfo{ID: "pets", Kind: fsm.TreeDataset, Owner: "ana", Bytes: 1 << 30}})
	s := gpuSpec()
	s.Device.Node = "gpu2"
	s.Inputs = []fsm.Input{l.state.View().Dataset(name).Input("data/pets")}
	return name, s
}

// asGPU2 commits a report of gpu2, and waits for the leader to react.
func (l *lab) asGPU2(c fsm.Command) {
	l.t.Helper()
	if r := l.apply(fsm.Entry{By: gpu2, At: time.Now().UTC(), Command: c}); r.Refused() {
		l.t.Fatalf("%s refused: %s", c.Kind(), r.Message)
	}
	synctest.Wait()
}

func (l *lab) wantPets(want fsm.HolderState, when string) {
	l.t.Helper()
	var got fsm.HolderState
	if h := l.state.View().Tree("pets").Holder(gpu2); h != nil {
		got = h.State
	}
	if got != want {
		l.t.Fatalf("the copy is %q %s, want %q", got, when, want)
	}
}

func TestARunStartsWhenItsCopyIsComplete(t *testing.T) {
	lead(t, func(t *testing.T, l *lab) {
		_, spec := l.addPets()
		l.submit(spec)
		l.report(gpu1, gpu2)
		l.win(1)
		l.reports(5*time.Second, gpu1, gpu2)
		l.wantPets(fsm.HolderWanted, "for a waiting run")
		l.must(&fsm.Hold{Experiments: []uint64{1}})
		synctest.Wait()
		l.wantPets("", "after the run is held")
		l.submit(spec)
		l.reports(5*time.Second, gpu1, gpu2)
		if got := l.state.View().Experiment(2).Status; got != fsm.Pending || len(l.proposals) != 3 {
			t.Fatalf("during the copy, the run is %s after %d proposals", got, len(l.proposals))
		}
		l.asGPU2(&fsm.CompleteTree{Tree: "pets", Node: gpu2})
		if got := l.state.View().Experiment(2).Status; got != fsm.Running {
			t.Errorf("after the copy, the run is %s", got)
		}
	})
}

func TestAFailedPinIsRetriedInAnIdleCluster(t *testing.T) {
	lead(t, func(_ *testing.T, l *lab) {
		name, _ := l.addPets()
		l.must(&fsm.PinDataset{Dataset: name, Nodes: []string{gpu2}})
		l.report(gpu1, gpu2)
		l.win(1)
		l.asGPU2(&fsm.FailTree{Tree: "pets", Node: gpu2, Reason: message.Plain("disk full")})
		l.reports(25*time.Second, gpu1, gpu2)
		l.wantPets(fsm.HolderFailed, "during the pause")
		l.reports(10*time.Second, gpu1, gpu2)
		l.wantPets(fsm.HolderWanted, "after the pause")
	})
}
