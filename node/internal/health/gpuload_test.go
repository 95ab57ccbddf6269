package health

import (
	"context"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/node/internal/gpu"
)

// A GPU counts as idle only while it is observed to be idle; unobserved time is unknown. After a
// restart, measuring resumes from the load last reported to the cluster.
func TestGPULoads(t *testing.T) {
	f := fixture.NewReplica(t)
	a := f.Assign(fixture.NodeA, "GPU-a0")
	f.Start(a)
	a = f.View().Attempt(a.Token)
	told := 0
	loads := func() *GPULoads {
		return &GPULoads{Self: fixture.NodeA, State: f.State, Peak: func(fsm.Token) uint64 { return 0 }, Logger: fixture.Quiet(), Commit: func(_ context.Context, e fsm.Entry) (fsm.Result, error) {
			told++
			f.Must(e.Command)
			return fsm.Result{Code: fsm.OK}, nil
		}}
	}
	now := time.Now()
	reading := func(g gpu.GPU) gpu.Reading {
		g.UUID = a.GPUs[0]
		return gpu.Reading{Taken: now, GPUs: []gpu.GPU{{UUID: "another", State: gpu.OK}, g}}
	}
	l := loads()
	for _, g := range []gpu.GPU{
		{State: gpu.OK, Utilization: 90}, {State: gpu.OK, Utilization: fsm.IdleLoad}, {State: gpu.OK},
		{State: gpu.OK, LoadUnknown: true}, {State: gpu.Suspect},
	} {
		l.look(time.Second, reading(g), now)
	}
	// The machine was asleep.
	l.look(time.Hour, reading(gpu.GPU{State: gpu.OK}), now)
	l.look(time.Second, reading(gpu.GPU{State: gpu.OK}), now.Add(time.Minute)) // the driver hangs
	want := fsm.GPULoad{Measured: 3000, Idle: 2000}
	if got := l.Of(a.Token); got == nil || *got != want {
		t.Fatalf("measured %+v, want %+v", got, want)
	}
	l.tell(t.Context())
	l.tell(t.Context())
	if got := f.View().Attempt(a.Token).Load; got != want || told != 1 {
		t.Errorf("the cluster was told %+v in %d entries, want %+v once", got, told, want)
	}
	again := loads()
	again.look(time.Second, reading(gpu.GPU{State: gpu.OK}), now)
	if got := again.Of(a.Token); got == nil || got.Measured != 4000 || got.Idle != 3000 {
		t.Errorf("after a restart %+v, want one idle second more", got)
	}
	f.Must(&fsm.Finish{Token: a.Token, Node: fixture.NodeA, Class: fsm.ClassCompleted})
	if again.look(time.Second, reading(gpu.GPU{State: gpu.OK}), now); again.Of(a.Token) != nil {
		t.Error("what has ended is remembered")
	}
}
