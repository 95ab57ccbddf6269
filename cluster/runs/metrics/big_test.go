package metrics

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/formats/eventtest"
)

// bigFiles returns writers for files of ten times the typical size, multiplied by scale.
func bigFiles() map[string]func(w *bufio.Writer, scale float64) {
	return map[string]func(w *bufio.Writer, scale float64){
		"metrics.csv": func(w *bufio.Writer, scale float64) { // a million rows
			fmt.Fprintln(w, "step,epoch,train_loss,val_loss,lr,date")
			for i := range int(1e6 * scale) {
				fmt.Fprintf(w, "%d,%d,%.6f,,0.001,2026-01-02 10:%02d\n", i/2, i/1000, 1/float64(i+1), i%60)
			}
		},
		// A thousand columns, most of which end early.
		"wide.csv": func(w *bufio.Writer, scale float64) {
			const columns = 1000
			fmt.Fprint(w, "step")
			for i := range columns {
				fmt.Fprintf(w, ",layer%d_loss", i)
			}
			for i := range int(3e3 * scale) {
				fmt.Fprintf(w, "\n%d", i/2)
				for j := range columns {
					if _ = w.WriteByte(','); i < 50 || j == 0 {
						fmt.Fprintf(w, "0.%d", i*j%1000)
					}
				}
			}
		},
		"metrics.jsonl": func(w *bufio.Writer, scale float64) {
			for i := range int(1e6 * scale) {
				fmt.Fprintf(w, `{"step": %d, "time": %d.5, "loss": %.6f, "val": {"acc": %.4f}}`+"\n", i, 1700000000+i, 1/float64(i+1), 1-1/float64(i+1))
			}
		},
		// A thousand values per line and no step.
		"wide.jsonl": func(w *bufio.Writer, scale float64) {
			for i := range int(3e3 * scale) {
				fmt.Fprint(w, `{"loss": `, i)
				for j := range 999 {
					fmt.Fprintf(w, `, "Layer %d/norm": 0.%d`, j, i*j%1000)
				}
				fmt.Fprintln(w, "}")
			}
		},
		// Hugging Face: one multi-line value.
		"trainer_state.json": func(w *bufio.Writer, scale float64) {
			fmt.Fprint(w, "{\n  \"log_history\": [")
			for i := range int(1e5 * scale) {
				fmt.Fprintf(w, "%s\n    {\n      \"epoch\": %d,\n      \"loss\": 0.%d,\n      \"step\": %d\n    }", strings.Repeat(",", min(i, 1)), i/100, i+1, i*10)
			}
			fmt.Fprintln(w, "\n  ]\n}")
		},
		"events.out.tfevents.1.host": func(w *bufio.Writer, scale float64) { // 100 MB of scalars
			for i := range int(2e6 * scale) {
				_, _ = w.Write(eventtest.File(eventtest.Event(1.7e9+float64(i), int64(i), eventtest.Scalar{Tag: "train/loss", Value: float64(i % 100)})))
			}
		},
		outputFile: func(w *bufio.Writer, scale float64) { // 100 MB of progress bars
			for i := range int(1e6 * scale) {
				fmt.Fprintf(w, "\rEpoch %d/100:  %2d%%|%-40s| %d/10000 [00:01<00:09, 1.00it/s, loss=0.%d]", i/10000+1, i%10000/100, strings.Repeat("#", i%10000/250), i%10000, i%1000)
				if i%10000 == 9999 {
					fmt.Fprintf(w, "\nEpoch %d: loss=0.%d acc=0.5\n", i/10000+1, i/10000)
				}
			}
		},
	}
}

// BenchmarkBig reads files as large as the largest seen in practice, and a tenth of that size. The
// time per megabyte must be the same.
func BenchmarkBig(b *testing.B) {
	for name, write := range bigFiles() {
		for _, scale := range []float64{0.1, 1} {
			b.Run(fmt.Sprintf("%s/%v", name, scale), func(b *testing.B) {
				dir := b.TempDir()
				file := filepath.Join(dir, name)
				if name == outputFile {
					file = filepath.Join(dir, runs.Output)
				}
				if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
					b.Fatal(err)
				}
				b.SetBytes(writeBig(b, file, scale, write))
				for b.Loop() {
					b.ReportMetric(readBig(b, dir), "MB-held")
				}
			})
		}
	}
}

func writeBig(tb testing.TB, path string, scale float64, write func(*bufio.Writer, float64)) int64 {
	tb.Helper()
	f, err := os.Create(path)
	if err != nil {
		tb.Fatal(err)
	}
	defer f.Close()
	w := bufio.NewWriterSize(f, 1<<20)
	write(w, scale)
	if err := w.Flush(); err != nil {
		tb.Fatal(err)
	}
	info, err := f.Stat()
	if err != nil {
		tb.Fatal(err)
	}
	return info.Size()
}

// readBig reads a run and returns the peak memory use in MB.
func readBig(tb testing.TB, dir string) float64 {
	tb.Helper()
	r, err := Open(Dir(dir), tb.TempDir(), nil)
	if err != nil {
		tb.Fatal(err)
	}
	runtime.GC()
	var before runtime.MemStats
	runtime.ReadMemStats(&before)
	most := uint64(0)
	stop := make(chan struct{})
	var watch sync.WaitGroup
	watch.Go(func() {
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-stop:
				return
			case <-tick.C:
				var now runtime.MemStats
				runtime.ReadMemStats(&now)
				most = max(most, now.HeapInuse)
			}
		}
	})
	_, err = r.Update(tb.Context(), time.Now(), true)
	close(stop)
	watch.Wait()
	if err != nil || len(r.Series()) == 0 {
		tb.Fatalf("%d series, notes %v, error %v", len(r.Series()), r.Notes(), err)
	}
	return (float64(most) - float64(min(most, before.HeapInuse))) / 1e6
}
