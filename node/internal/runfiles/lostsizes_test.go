package runfiles

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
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
	page    atomic.Pointer[runs.Page]
}

func (l *lossyLab) ID() string        { return fixture.NodeA }
func (l *lossyLab) State() *fsm.State { return l.replica.State }
func (l *lossyLab) Now() time.Time    { return time.Now() }

func (l *lossyLab) Lead(ctx context.Context, lead func(context.Context, uint64) error) error {
	return lead(ctx, 1)
}

func (l *lossyLab) Commit(_ context.Context, e fsm.Entry) (fsm.Result, error) {
	return l.replica.ApplyEntry(e), nil
}

func (l *lossyLab) List(context.Context, runs.Ref, string, int) (runs.Page, error) {
	return *l.page.Load(), nil
}

func TestLostFilesAreNotCharged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := fixture.NewReplica(t)
		a := f.Assign(fixture.NodeB)
		f.Start(a)
		f.Must(&fsm.ReportSizes{Node: a.Node, Runs: []fsm.RunSize{{Token: a.Token, Bytes: 100}}})
		l := &lossyLab{replica: f}
		go func() { _ = (&Expirer{Member: l, Files: l}).Run(t.Context()) }()
		expect := func(when string, page runs.Page, after time.Duration, want uint64) {
			t.Helper()
			l.page.Store(&page)
			time.Sleep(after + 2*diskPause)
			synctest.Wait()
			if got := f.View().Experiment(a.Experiment).DiskBytes; got != want {
				t.Errorf("%s: %d bytes are charged, want %d", when, got, want)
			}
		}
		offline := runs.Page{Files: []runs.File{{Size: 10}}, Missing: []runs.File{{Size: 90}}}
		lost := offline
		lost.Lost = true
		expect("before the removal", lost, 0, 100)
		f.Must(&fsm.Remove{Node: a.Node, Off: true})
		expect("while another machine is offline", offline, 0, 100)
		f.Must(&fsm.Admit{Access: "j", Node: fixture.Machine(fixture.NodeC, "c")})
		expect("after the next change of members", lost, 0, 10)
		expect("after an import", runs.Page{Files: []runs.File{{Size: 100}}}, expireEvery, 100)
	})
}
