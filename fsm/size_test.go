package fsm_test

import (
	"bytes"
	"fmt"
	"io"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

// BenchmarkEnded says what one ended experiment costs in memory, in a cluster that has seen many.
func BenchmarkEnded(b *testing.B) {
	for _, c := range []struct {
		name         string
		batch, total int
	}{{"sweeps", 1000, 4000}, {"alone", 1, 4000}} {
		b.Run(c.name, func(b *testing.B) {
			for b.Loop() {
				l := foundedAs(b, fsm.Newest)
				before := heap()
				l.live(b, c.total, c.batch)
				b.ReportMetric(float64(heap()-before)/float64(c.total), "B/experiment")
				runtime.KeepAlive(l)
			}
		})
	}
}

// live takes experiments through their lives, so many of each submission, whose configs of 2 KB differ in one line. Each has told five metrics and published a checkpoint.
func (l *lab) live(b *testing.B, total, batch int) {
	for i := range total / batch {
		spec := sweep(batch)
		spec.Config = fmt.Sprintf("run: %d\n%s", i, strings.Repeat("# an option and its value\n", 80))
		for _, id := range l.commit(b, &fsm.Submit{Spec: spec}).Experiments {
			token := l.commit(b, &fsm.Assign{Experiment: id, Node: "a", GPUs: []string{"a-0"}}).Token
			l.commit(b, &fsm.Start{Token: token, Node: "a", BootID: "boot"})
			l.commit(b, &fsm.Publish{Token: token, Node: "a", Seq: 1, Path: "checkpoints/last.pt", Files: 1, Size: 1 << 20, Digest: digestOf(token.String())})
			r := &fsm.Results{Epoch: 10, Epochs: 10, Fraction: 1}
			for _, name := range []string{"loss", "acc", "val_loss", "val_acc", "lr"} {
				r.Metrics = append(r.Metrics, fsm.Metric{Name: name, Last: fsm.Real(id) / 7, Max: fsm.Real(id) / 3})
			}
			l.commit(b, &fsm.Finish{Token: token, Node: "a", Class: fsm.ClassCompleted, ExitCode: ptr(0), Results: r})
		}
	}
}

// BenchmarkYears says what 100,000 ended experiments take: the state itself, and the most that the process has had from the system
// after it has written a snapshot, and after it has read one while the old state is still there. Run it alone, since that never shrinks.
func BenchmarkYears(b *testing.B) {
	for b.Loop() {
		l := foundedAs(b, fsm.Newest)
		before := heap()
		l.live(b, 100_000, 1000)
		b.ReportMetric(float64(heap()-before)/1e6, "MB")
		if err := l.state.View().Write(io.Discard); err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(had(), "MB-written")
		data := snapshot(b, l.state)
		if err := l.state.Restore(bytes.NewReader(data)); err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(had()-float64(cap(data))/1e6, "MB-restored")
	}
}

// BenchmarkRestoreYears reads the snapshot of 100,000 experiments that have run, on all cores.
func BenchmarkRestoreYears(b *testing.B) {
	l := foundedAs(b, fsm.Newest)
	l.live(b, 100_000, 1000)
	data := snapshot(b, l.state)
	b.SetBytes(int64(len(data)))
	for b.Loop() {
		if err := fsm.New().RestoreWith(bytes.NewReader(data), atOnce); err != nil {
			b.Fatal(err)
		}
	}
}

func atOnce(tasks []func()) {
	var all sync.WaitGroup
	for _, do := range tasks {
		all.Go(do)
	}
	all.Wait()
}

// had is how much memory the process has had from the system at most, in MB.
func had() float64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.Sys) / 1e6
}

func heap() uint64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}
