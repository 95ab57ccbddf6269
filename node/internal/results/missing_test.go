package results

import (
	"context"
	"errors"
	"io"
	"math"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/runaccess"
)

// partialRun is a run whose val.csv fails with err, and whose other files are in dir.
type partialRun struct {
	runaccess.Store
	dir metrics.Dir
	err error
}

func (p partialRun) List(ctx context.Context, _ runs.Ref, _ string, _ int) (runs.Page, error) {
	files, err := p.dir.Find(ctx)
	return runs.Page{Files: files, Missing: []runs.File{{Path: "val.csv", Size: 20}}}, err
}

func (p partialRun) Open(ctx context.Context, _ runs.Ref, name string) (*runs.Reader, error) {
	if name == "val.csv" {
		return nil, p.err
	}
	return p.dir.Open(ctx, name)
}

// replicaMember is a member that has only a state.
type replicaMember struct {
	member
	state *fsm.State
}

func (m replicaMember) State() *fsm.State { return m.state }

func (replicaMember) Leader() (string, bool) { return "", false }

func TestMissingMetricsAreNamed(t *testing.T) {
	for want, cause := range map[string]error{"val.csv of run 1 is lost": runs.ErrLost, "val.csv cannot be read now": io.EOF} {
		f := fixture.NewReplica(t)
		dir := t.TempDir()
		a := f.Assign(fixture.NodeA)
		f.Start(a)
		gate := runaccess.New(partialRun{dir: metrics.Dir(dir), err: cause}, nil, f.View, nil)
		c := &Charts{Member: replicaMember{state: f.State}, Files: gate.Shared(), CacheDir: t.TempDir(), Logger: fixture.Quiet(), Away: func(string) bool { return true }}
		q := curves.MetricsRequest{Attempt: a, From: math.Inf(-1), To: math.Inf(1)}
		if _, err := c.Metrics(t.Context(), q); err == nil || errors.Is(err, runs.ErrLost) != errors.Is(cause, runs.ErrLost) {
			t.Errorf("%s, and there is no other file: %v", want, err)
		}
		fixture.WriteFiles(t, dir, map[string]string{"metrics.csv": "step,loss\n1,2\n2,1\n"})
		got, err := c.Metrics(t.Context(), q)
		if err != nil || len(got.Series) != 1 || len(got.Notes) != 1 || !strings.Contains(got.Notes[0].Text, want) {
			t.Errorf("%s: %+v, %v", want, got, err)
		}
	}
}
