package results

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/executor/programs"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
)

// seedLoop simulates a script that runs a program without the hooks for three seeds.
type seedLoop struct {
	// File receives the values. A # in it stands for the seed.
	File string
	// Best is the epoch with the best score.
	Best int
	// Buffer is the block size of a filter around the loop. Cat prints all logs at the end.
	Buffer int
	Cat    bool
	// Crash and Stop are the epochs before which a program exits with Code, and the first attempt
	// ends. The epoch 7 lies between two programs.
	Crash, Stop seedEpoch
	Code        int
	PowerCut    bool
	// Skips says what the second attempt omits: "begun" or "ended" seeds, "epochs" or "nothing".
	Skips string

	m        *machine
	files    map[string]simFile
	buffered string
	reached  [3]int // the next epoch of each seed
}

type seedEpoch struct{ Seed, Epoch int }

var bestOfSeed = []float64{60, 90, 70}

func (l *seedLoop) fileOf(seed int) string { return strings.ReplaceAll(l.File, "#", fmt.Sprint(seed)) }

func (l *seedLoop) write(name, text string) {
	if text != "" {
		l.files[name] = simFile{append(l.files[name].data, text...), l.m.now}
	}
}

func (l *seedLoop) log(seed, epoch int) {
	name := l.fileOf(seed)
	format := "epoch %d loss=%.3f val_acc=%.1f\n"
	if strings.HasSuffix(name, ".csv") {
		if format = "%d,%f,%f\n"; l.files[name].data == nil {
			l.write(name, "epoch,train_loss,val_acc\n")
		}
	}
	l.buffered += fmt.Sprintf(format, epoch, 1/float64(epoch), bestOfSeed[seed]-float64(max(epoch-l.Best, l.Best-epoch)))
	n := len(l.buffered) - len(l.buffered)%max(1, l.Buffer)
	l.write(name, l.buffered[:n])
	l.buffered = l.buffered[n:]
}

func (l *seedLoop) record(r *programs.Record) {
	size := int64(len(l.files[r.Stdout].data))
	span := programs.Span{From: size, Seen: size}
	if !r.Running {
		span.From = r.Output[r.Stdout].From
		span.To = size
		r.Ended = metrics.Seconds(l.m.now)
	}
	r.Output = map[string]programs.Span{r.Stdout: span}
	line, _ := json.Marshal(programs.Line{Exit: r})
	l.write(runs.ProcessesFile, string(line)+"\n")
}

// train runs the program once, and reports whether the attempt goes on.
func (l *seedLoop) train(seed int, stop seedEpoch) bool {
	r := &programs.Record{ID: fmt.Sprint(seed), Name: "train", Digest: uint16(seed), Running: true, Began: metrics.Seconds(l.m.now), Stdout: l.fileOf(seed)}
	if strings.HasSuffix(l.File, ".csv") {
		r.Stdout = runs.Output
	}
	l.record(r)
	at := seedEpoch{seed, 1}
	if l.Skips == "epochs" {
		at.Epoch = cmp.Or(l.reached[seed], 1)
	}
	for ; at.Epoch < 7 && at != stop && at != l.Crash; at.Epoch++ {
		l.m.now = l.m.now.Add(time.Minute)
		l.log(seed, at.Epoch)
	}
	l.m.now = l.m.now.Add(time.Second)
	l.reached[seed] = at.Epoch
	r.Running = false
	if at == stop && at.Epoch < 7 {
		if r.Code, r.Signal = 143, 15; !l.PowerCut {
			l.record(r)
		}
		return false
	}
	if at == l.Crash {
		r.Code = l.Code
		r.Signal = max(0, l.Code-128)
	}
	l.record(r)
	l.m.now = l.m.now.Add(10 * time.Second)
	return stop != seedEpoch{seed, 7}
}

// attempt runs the script, and reports whether it has reached its end.
func (l *seedLoop) attempt(stop seedEpoch) bool {
	l.buffered = ""
	l.files[runs.Output] = simFile{modified: l.m.now}
	for seed, epoch := range l.reached {
		hasEnded := epoch == 7 || l.Crash == seedEpoch{seed, epoch}
		isSkipped := epoch > 0 && (l.Skips == "begun" || (l.Skips == "ended" && hasEnded))
		if !isSkipped && !l.train(seed, stop) {
			return false
		}
	}
	l.write(runs.Output, l.buffered)
	for seed := range l.reached {
		if l.Cat {
			l.write(runs.Output, string(l.files[l.fileOf(seed)].data))
		}
	}
	return true
}

func (l *seedLoop) run(m *machine) *fsm.Experiment {
	l.m = m
	l.files = map[string]simFile{}
	id := m.commit(&fsm.Submit{Spec: fsm.Spec{Project: "p", Command: []string{"bash", "job.sh"}, Device: fsm.Device{Kind: fsm.DeviceCPU}}}).Experiments[0]
	for stop := l.Stop; ; stop = (seedEpoch{}) {
		m.now = m.now.Add(time.Minute)
		token := m.commit(&fsm.Assign{Experiment: id, Node: fixture.NodeA}).Token
		m.inherit(l.files)
		m.commit(&fsm.Start{Token: token, Node: fixture.NodeA, BootID: "b"})
		end := &fsm.Finish{Token: token, Node: fixture.NodeA, Class: fsm.ClassPreempted}
		if l.attempt(stop) {
			end.Class = fsm.ClassCompleted
			end.ExitCode = new(0)
		}
		m.store(m.View().Attempt(token), l.files)
		m.finishAndMeasure(end)
		if end.Class == fsm.ClassCompleted {
			return m.View().Experiment(id)
		}
	}
}

// mayOnlyWarn reports whether the files or the exits leave a doubt.
func (l *seedLoop) mayOnlyWarn() bool {
	crashesEarly := l.File == "all.csv" && (l.Crash.Epoch == 2 || l.Crash.Epoch == 3)
	resumesLate := !strings.Contains(l.File, "#") && l.Skips == "epochs" && l.Stop.Epoch == 6
	mayLackLongerCurve := l.Stop.Epoch > 0 && (l.Code == 143 || (l.Code > 0 && l.File == "all.csv"))
	return l.Buffer > 0 || crashesEarly || resumesLate || mayLackLongerCurve
}

func randomSeedLoop(r *rand.Rand) *seedLoop {
	l := []*seedLoop{
		{File: runs.Output}, {File: runs.Output, Buffer: 75}, {File: runs.Output, Buffer: 4096},
		{File: "all.log"}, {File: "#.log"}, {File: "#.log", Cat: true}, {File: "all.csv"}, {File: "seed_#/metrics.csv"},
	}[r.IntN(8)]
	if l.Code = []int{0, 0, 3, 137, 143}[r.IntN(5)]; l.Code > 0 {
		l.Crash = seedEpoch{r.IntN(3), 1 + r.IntN(5)}
	}
	l.Stop = seedEpoch{r.IntN(3), r.IntN(8)}
	l.PowerCut = r.IntN(2) == 0
	if l.Code > 0 && l.Stop.Seed == l.Crash.Seed {
		l.Stop.Epoch = 7
	}
	l.Skips = []string{"begun", "ended", "epochs", "nothing"}[r.IntN(4)]
	l.Best = 1 + r.IntN(6)
	return l
}

func TestLoopsWithoutHooks(t *testing.T) {
	needs.Slow(t)
	for seed := range uint64(200) {
		l := randomSeedLoop(rand.New(rand.NewPCG(seed, 0)))
		e := l.run(newMachine(t))
		var got, want []float64
		for seed, epoch := range l.reached {
			if epoch == 7 {
				want = append(want, bestOfSeed[seed])
			}
		}
		for _, run := range e.AsRuns() {
			if run.Training == nil || run.Training.State == fsm.TrainingFinished {
				got = append(got, run.ResultFor("val_acc", fsm.Max).Value)
			}
		}
		warning := cmp.Or(e.Results, new(fsm.Results)).Warning.String()
		isExact := slices.Equal(got, want) && (warning == "") == (len(want) == 3)
		hasNoResult := l.Buffer > 0 && len(got) == 1 && math.IsNaN(got[0])
		if !isExact && !hasNoResult && (warning == "" || !l.mayOnlyWarn()) {
			script, _ := json.Marshal(l)
			t.Errorf("%s: got %v with the warning %q, want %v", script, got, warning, want)
		}
	}
}
