//go:build full

package gpu

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// drowsy responds like nvidia-smi on a machine without persistence mode, where every invocation
// initializes the GPUs.
type drowsy struct {
	smi
	takes atomic.Int64
	asked atomic.Int64
}

func (d *drowsy) Close() error { return nil }

func (d *drowsy) Probe(ctx context.Context) ([]GPU, error) {
	d.asked.Add(1)
	select {
	case <-ctx.Done():
		return nil, errSilent
	case <-time.After(time.Duration(d.takes.Load())):
	}
	d.slowest = max(time.Duration(d.takes.Load()), d.slowest*9/10)
	return []GPU{card(0, "GPU-a")}, nil
}

func TestCardsThatAreSlowToWakeAreFoundAndWell(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &drowsy{}
		s.takes.Store(int64(20 * time.Second))
		m := monitorOf(s, &logbook{})
		changed := watch(m)
		first, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		if r := m.Measure(first); len(r.GPUs) != 0 || changed() {
			t.Fatalf("before they answer: got %+v", r.GPUs)
		}
		stop := run(t, m)
		time.Sleep(50 * time.Second)
		if got := m.Reading().GPUs; len(got) != 1 || !changed() {
			t.Fatalf("got %+v, want the card, and a change to announce", got)
		}
		s.asked.Store(0)
		for range 600 {
			time.Sleep(time.Second)
			if got := m.Reading().GPUs[0].State; got != OK {
				t.Fatalf("it is %s because its driver starts it anew for each run", got)
			}
		}
		if s.asked.Load() > 11 {
			t.Errorf("its driver started the card %d times in ten minutes", s.asked.Load())
		}
		s.takes.Store(int64(time.Hour)) // the driver hangs
		time.Sleep(3 * time.Minute)
		if got := m.Reading().GPUs[0].State; got != Suspect {
			t.Errorf("a driver that hangs: the card is %s, want suspect", got)
		}
		stop()
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	})
}

func TestAGPUWithoutMemoryOfItsOwnHasItsMachines(t *testing.T) {
	s := &scripted{answer: func(context.Context, int) ([]GPU, error) {
		return []GPU{{UUID: "GPU-a", Name: "NVIDIA GB10", State: OK, SharedMemory: true}}, nil
	}}
	m := monitorOf(s, &logbook{})
	r := m.Measure(t.Context())
	if g := r.GPUs[0]; g.MemoryTotal == 0 || g.MemoryTotal != r.Host.MemoryTotal || g.MemoryUsed != r.Host.MemoryUsed {
		t.Errorf("got %+v on %+v", g, r.Host)
	}
	if err := m.Close(); err != nil {
		t.Error(err)
	}
}
