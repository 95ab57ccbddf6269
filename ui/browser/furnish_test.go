//go:build full

package browser

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

const vitConfig = `project: vit-small
dataset:
  train: cifar10(split=train, download=true)
  val: cifar10(split=test, download=true)
model: vit(depth=12)
optimizer: adamw
lr: [0.001, 0.0003]
weight_decay: [0.05, 0.1]
loss: cross_entropy
epochs: 100
batch_size: 128
`

const resnetConfig = `project: cifar
dataset:
  train: cifar10(split=train, download=true)
  val: cifar10(split=test, download=true)
model: resnet18(num_classes=10)
optimizer: adam(lr=%s)
loss: cross_entropy
epochs: 40
`

const segConfig = `project: segmentation
dataset:
  train: cityscapes(split=train)
  val: cityscapes(split=val)
model: deeplabv3(backbone=resnet101)
optimizer: sgd(lr=0.01)
loss: cross_entropy
epochs: 80
cvlab:
  gpu_memory: 30GB
`

// furnished is the lab of the seed's tutorial on a usual afternoon: things run, wait, have failed and are done.
func furnished(t *testing.T) *lab {
	t.Helper()
	l := newLab(t, machine("main", "", 0, 0), machine("gpu-1", "NVIDIA GeForce RTX 4090", 2, 24*gib), machine("gpu-2", "NVIDIA GeForce RTX 4090", 4, 24*gib), machine("gpu-3", "NVIDIA RTX A6000", 1, 48*gib))
	ago := func(d time.Duration) { l.change(func() { l.EntryTime = time.Now().Add(-d) }) }
	priority := func(p fsm.Priority) spec.Request { return spec.Request{Priority: p.String()} }

	// A process that nobody told cvlab of.
	foreign := func(on bool) {
		l.change(func() {
			for id, d := range l.devices {
				if len(d.GPUs) == 4 {
					d.GPUs = slices.Clone(d.GPUs)
					g := &d.GPUs[1]
					g.Processes = nil
					if on {
						g.State, g.Utilization, g.MemoryUsed, g.Temperature, g.Power = "foreign", 99, 23*gib, 84, 402
						g.Processes = []api.GPUProcess{{PID: 41213, Name: "python", User: "jun", Memory: 22 * gib}}
					}
					l.devices[id] = d
				}
			}
		})
	}
	foreign(true)

	ago(26 * time.Hour)
	// Tests name what runs on which GPU, so the scene is set in the order of submission.
	l.apply("minji", &fsm.SetScheduling{Order: fsm.OrderSubmitted})
	defer l.apply("minji", &fsm.SetScheduling{Order: fsm.OrderFair})
	var done []uint64
	for _, lr := range []string{"0.1", "0.03", "0.01", "0.003", "0.001"} {
		done = append(done, l.submit("sua", fmt.Sprintf(resnetConfig, lr), spec.Request{Name: "resnet18 lr=" + lr})...)
	}
	for len(done) > 0 {
		ago(time.Duration(24+len(done)) * time.Hour)
		l.plan()
		v := l.state.View()
		ago(time.Duration(23+len(done)) * time.Hour)
		for _, id := range done {
			if v.Experiment(id).Status != fsm.Running {
				continue
			}
			l.reach(id, 1/float64(id), 0.9+float64(id)/100)
			if id == 1 {
				l.finish(id, fsm.ClassUserError, 1, "loss is NaN at epoch 3")
			} else {
				l.finish(id, fsm.ClassCompleted, 0, "")
			}
		}
		done = slices.DeleteFunc(done, func(id uint64) bool { return l.state.View().Experiment(id).Status != fsm.Pending })
	}
	ago(3 * time.Hour)
	one := 0
	oom := l.submit("jun", segConfig, spec.Request{Name: "deeplab full resolution", Retries: &one})[0]
	l.plan()
	ago(2 * time.Hour)
	l.finish(oom, fsm.ClassGPUOOM, 1, "CUDA out of memory. Tried to allocate 2.50 GiB")

	ago(42 * time.Minute)
	vit := l.submit("minji", vitConfig, spec.Request{Name: "vit lr={{lr}} wd={{weight_decay}}"})
	seg := l.submit("jun", segConfig, spec.Request{Name: "deeplab crop 512"})
	l.plan()
	for i, id := range vit {
		l.reach(id, 0.412+float64(i)*0.031, 0.861-float64(i)*0.012)
	}
	l.change(func() {
		left := 4260.0
		for i, id := range slices.Concat(vit, seg) {
			l.progress[id] = api.Progress{Epoch: 31 + i*7, Epochs: 100, Fraction: float64(31+i*7) / 100, Left: &left, Basis: "the last 5 epochs"}
		}
	})
	ago(18 * time.Minute)
	l.submit("sua", fmt.Sprintf(resnetConfig, "0.0003"), priority(fsm.High))
	l.plan()
	ago(9 * time.Minute)
	l.submit("jun", segConfig, spec.Request{Name: "deeplab crop 768"})
	l.submit("minji", fmt.Sprintf(resnetConfig, "0.0001"), spec.Request{Name: "resnet18 baseline", Device: "gpu-1:1"})
	ago(2 * time.Minute)
	held := l.submit("sua", vitConfig, spec.Request{Name: "vit camera-ready"})
	l.apply("sua", &fsm.Hold{Experiments: held[:1], Reason: message.Plain("after Friday's deadline")})
	l.apply("sua", &fsm.Cancel{Experiments: held[1:], Reason: message.Plain("")})
	l.change(func() { l.EntryTime = time.Time{} })
	return l
}

// reach says what the newest attempt of an experiment has reached.
func (l *lab) reach(id uint64, loss, accuracy float64) {
	l.t.Helper()
	v := l.state.View()
	a := v.Attempt(v.Experiment(id).Token)
	metric := func(name string, last, first float64) fsm.Metric {
		return fsm.Metric{Name: name, Last: fsm.Real(last), Min: fsm.Real(min(last, first)), Max: fsm.Real(max(last, first))}
	}
	l.apply(a.Node, &fsm.Measure{Node: a.Node, Runs: []fsm.Measured{{Token: a.Token, Results: fsm.Results{Metrics: []fsm.Metric{metric("val_loss", loss, 2.3), metric("val_acc", accuracy, 0.1)}}}}})
}

// alive lets the figures of busy cards move, as they do.
func (l *lab) alive(step int) {
	l.change(func() {
		for id, d := range l.devices {
			d.GPUs = slices.Clone(d.GPUs)
			for i := range d.GPUs {
				if g := &d.GPUs[i]; g.State != "idle" {
					g.Utilization = float64(62 + (step*37+i*13+len(id))%38)
				}
			}
			d.CPU.Utilization = float64(20 + (step*7)%30)
			l.devices[id] = d
		}
	})
}
