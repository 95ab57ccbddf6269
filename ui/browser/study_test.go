//go:build full

package browser

import (
	"context"
	"encoding/csv"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

// measure gives an attempt a metrics file of its own, read as a node reads it. value gives a cell by column and step, NaN for
// an empty one; began is when the first row was written, a row each ten seconds.
func (l *lab) measure(token fsm.Token, steps int, began time.Time, columns []string, value func(column, step int) float64) {
	l.t.Helper()
	dir := l.t.TempDir()
	f, err := os.Create(filepath.Join(dir, "metrics.csv"))
	if err != nil {
		l.t.Fatal(err)
	}
	w := csv.NewWriter(f)
	row := append([]string{"step", "wall_time"}, columns...)
	for step := 0; step <= steps; step++ {
		if step > 0 {
			row[0], row[1] = strconv.Itoa(step), strconv.FormatInt(began.Unix()+int64(step)*10, 10)
			for i := range columns {
				row[i+2] = ""
				if v := value(i, step); !math.IsNaN(v) {
					row[i+2] = strconv.FormatFloat(v, 'g', 6, 64)
				}
			}
		}
		if err := w.Write(row); err != nil {
			l.t.Fatal(err)
		}
	}
	w.Flush()
	if err := f.Close(); err != nil || w.Error() != nil {
		l.t.Fatal(err, w.Error())
	}
	l.measureDir(token, dir)
}

// measureDir reads the metrics of an attempt from a run directory.
func (l *lab) measureDir(token fsm.Token, dir string) {
	l.t.Helper()
	run, err := metrics.Open(metrics.Dir(dir), l.t.TempDir(), nil)
	if err == nil {
		_, err = run.Update(context.Background(), time.Now(), true)
	}
	if err != nil {
		l.t.Fatal(err)
	}
	l.change(func() { l.runs[token] = run })
}

// results are what lists show of a measured attempt.
func (l *lab) results(token fsm.Token) *fsm.Results {
	l.Lock()
	defer l.Unlock()
	out := &fsm.Results{}
	for _, s := range l.runs[token].Series() {
		out.Metrics = append(out.Metrics, fsm.Metric{Name: s.Key, Last: fsm.Real(s.All.Last), Min: fsm.Real(s.All.Min), Max: fsm.Real(s.All.Max)})
	}
	return out
}

// study is a project in the middle of its work: 24 experiments over learning rate, weight decay and seed, of which most have
// ended, two run and some wait; and a few small projects beside it.
func study(t *testing.T) *lab {
	now := time.Now()
	l := labSince(t, now.Add(-20*24*time.Hour), machine("gpu-1", "NVIDIA GeForce RTX 4090", 4, 24*gib), machine("gpu-2", "NVIDIA GeForce RTX 4090", 8, 24*gib), machine("gpu-3", "NVIDIA RTX A6000", 8, 48*gib))
	for i, name := range []string{"cifar-baseline", "seg-unet", "detr-lite"} {
		l.change(func() { l.EntryTime = now.Add(-time.Duration(9-i*3) * 24 * time.Hour) })
		ids := l.submit([]string{"jun", "sua", "minji"}[i], "project: "+name+"\nseed: [1, 2, 3, 4]\ncvlab: {command: python train.py}\n", spec.Request{})
		l.plan()
		for j, id := range ids {
			class, code := fsm.ClassCompleted, 0
			if j == 3 {
				class, code = fsm.ClassUserError, 1
			}
			l.finish(id, class, code, "")
		}
	}
	l.change(func() { l.EntryTime = now.Add(-5 * time.Hour) })
	ids := l.submit("minji", "project: vit-small\nrun_name: vit_{{lr}}_{{wd}}\nmodel: vit\nimage: 224\nepochs: 100\nlr: [0.001, 0.0003, 0.0001]\nwd: [0, 0.05]\nseed: [1, 2, 3, 4]\ncvlab: {command: python train.py}\n", spec.Request{})
	l.plan()
	rnd := rand.New(rand.NewPCG(7, 7))
	v := l.state.View()
	for i, id := range ids {
		token := v.Experiment(id).Token
		if token.IsZero() {
			continue
		}
		lr, wd := []float64{0.001, 0.0003, 0.0001}[i/8], float64(i/4%2)
		floor, speed, wobble := 0.18+0.3*math.Abs(math.Log10(lr/0.0003))+0.05*rnd.Float64()-0.04*wd, 2+4*lr/0.001, 0.02+0.05*lr/0.001
		steps := 1800
		if i > 17 {
			steps = 700 + 90*i
		}
		loss := func(x float64) float64 { return floor + 2.1*math.Exp(-speed*x*2) }
		l.measure(token, steps, now.Add(-5*time.Hour), []string{"train_loss", "val_loss", "val_acc", "lr", "epoch"}, func(column, step int) float64 {
			x := float64(step) / 1800
			switch column {
			case 0:
				return loss(x) * (1 + wobble*rnd.NormFloat64())
			case 1:
				if step%18 == 0 {
					return loss(x)*1.15 + 0.06*x*x + 0.01*rnd.NormFloat64()
				}
			case 2:
				if step%18 == 0 {
					return 0.97 - 0.42*loss(x) + 0.004*rnd.NormFloat64()
				}
			case 3:
				return lr * (1 + math.Cos(math.Pi*x)) / 2
			case 4:
				return float64(1 + step/18)
			}
			return math.NaN()
		})
		l.apply("machinery", &fsm.Measure{Node: v.Attempt(token).Node, Runs: []fsm.Measured{{Token: token, Results: *l.results(token)}}})
		if steps == 1800 {
			l.change(func() { l.EntryTime = now.Add(-time.Duration(60-i) * time.Minute) })
			l.finish(id, fsm.ClassCompleted, 0, "")
		}
	}
	l.change(func() { l.EntryTime = time.Time{} })
	metric, goal := "val_acc", fsm.Max
	l.apply("minji", &fsm.SetProject{Name: "vit-small", Metric: &metric, Goal: &goal})
	return l
}
