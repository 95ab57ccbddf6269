package runfiles

import (
	"context"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/ui/runaccess"
)

// lossyLab is a leader whose runs all have the same listing.
type lossyLab struct {
	runaccess.Source
	replica *fixture.Replica
	page    runs.Page
}

func (l *lossyLab) ID() string        { return fixture.NodeA }
func (l *lossyLab) State() *fsm.State { return l.replica.State }
func (l *lossyLab) Now() time.Time    { return time.Now() }

func (l *lossyLab) Lead(context.Context, func(context.Context, uint64) error) error { return nil }

func (l *lossyLab) Commit(_ context.Context, e fsm.Entry) (fsm.Result, error) {
	return l.replica.ApplyEntry(e), nil
}

func (l *lossyLab) List(context.Context, runs.Ref, string, int) (runs.Page, error) {
	return l.page, nil
}

func TestLostFilesAreNotCharged(t *testing.T) {
	f := fixture.NewReplica(t)
	a := f.Assign(fixture.NodeB)
	f.Start(a)
	f.Must(&fsm.ReportSizes{Node: a.Node, Runs: []fsm.RunSize{{Token: a.Token, Bytes: 100}}})
	f.Must(&fsm.Remove{Node: a.Node, Off: true})
	l := &lossyLab{replica: f, page: runs.Page{Files: []runs.File{{Size: 10}}, Missing: []runs.File{{Size: 90}}}}
	k := &Expirer{Member: l, Files: l}
	for _, want := range []uint64{100, 10} {
		k.discountLost(t.Context())
		if got := f.State.View().Experiment(a.Experiment).DiskBytes; got != want {
			t.Errorf("lost is %v: %d bytes are charged, want %d", l.page.Lost, got, want)
		}
		l.page.Lost = true
	}
}
