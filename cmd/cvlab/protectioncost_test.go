//go:build full

package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

var costScale = flag.Int("cost.scale", 1, "factor for the sizes in BenchmarkProtectionCost")

// BenchmarkProtectionCost measures what four nodes spend on a running job, where a terminal spends
// nothing. Run it like BenchmarkStorageCost.
func BenchmarkProtectionCost(b *testing.B) {
	b.Run("periodic-saves", benchmarkPeriodicSaves)
	b.Run("frequent-saves", benchmarkFrequentSaves)
	b.Run("sleeping", benchmarkSleeping)
	b.Run("small-files", benchmarkSmallFiles)
	b.Run("large-file", benchmarkLargeFile)
	b.Run("training", benchmarkTraining)
}

// savesScript overwrites a checkpoint with new content at fixed intervals, and leaves a witness of
// each save.
const savesScript = `
import os, sys, time
size, period, saves, witness = int(sys.argv[1]), float(sys.argv[2]), int(sys.argv[3]), sys.argv[4]
began = time.time()
for n in range(1, saves + 1):
    data = os.urandom(size)
    time.sleep(max(0, began + n * period - time.time()))
    with open("last.pt", "wb") as f:
        f.write(data)
    open(f"{witness}/saved-{n}", "w").close()
`

func (l costLab) runSaves(size int, period time.Duration, saves int, bound *spec.Duration) {
	command := []string{"python3", "-c", savesScript, fmt.Sprint(size), fmt.Sprint(period.Seconds()), fmt.Sprint(saves), l.witness}
	l.submit(l.machines[0], api.AddRequest{Command: command, CopyWithin: bound})
}

// countBytes returns a function that reports what the nodes have written and sent since, relative
// to the bytes that were saved. The kernel adds the writes of a job that has ended to its node's.
func (l costLab) countBytes() (report func(saved, ended int)) {
	written := func() (sum float64) {
		for _, m := range l.machines {
			sum += procField(l.b, fmt.Sprintf("/proc/%d/io", m.Daemon().Process.Pid), "\nwrite_bytes:", 0)
		}
		return sum
	}
	wrote := written()
	sent := loopbackMiB(l.b)
	return func(saved, ended int) {
		l.b.ReportMetric((written()-wrote-float64(ended))/float64(saved), "written/saved")
		l.b.ReportMetric((loopbackMiB(l.b)-sent)*(1<<20)/float64(saved), "sent/saved")
	}
}

// benchmarkPeriodicSaves counts two bounds in the middle of a long training. At scale 10, that
// saves 1 GB every two minutes with the default bound.
func benchmarkPeriodicSaves(b *testing.B) {
	const first, counted = 2, 10
	l := newCostLab(b, 4)
	size := *costScale * 100_000_000
	period := time.Duration(*costScale) * 12 * time.Second
	l.runSaves(size, period, first+counted+1, new(spec.Duration(5*period)))
	l.await(fmt.Sprint("saved-", first))
	report := l.countBytes()
	l.await(fmt.Sprint("saved-", first+counted))
	report(counted*size, 0)
}

// benchmarkFrequentSaves counts a whole run, with its first and its final copies.
func benchmarkFrequentSaves(b *testing.B) {
	const saves = 24
	l := newCostLab(b, 4)
	size := *costScale * 32 << 20
	report := l.countBytes()
	l.runSaves(size, 2500*time.Millisecond, saves, nil)
	l.await(fmt.Sprint("saved-", saves))
	l.settle()
	report(saves*size, saves*size)
}

// images returns a script that writes files of 200 bytes.
func images(prefix string, count int) string {
	return fmt.Sprintf(`mkdir -p out; head -c %d /dev/urandom | split -b 200 -d -a 7 --additional-suffix .png - out/%s`, 200*count, prefix)
}

// benchmarkSleeping runs on a follower, because a leader has other work.
func benchmarkSleeping(b *testing.B) {
	l := newCostLab(b, 4)
	host := l.machines[3]
	l.only(host)
	percent := func() float64 {
		const length = 2 * time.Minute
		l.settle()
		before := l.cpuOf(host)
		time.Sleep(length)
		return 100 * (l.cpuOf(host) - before).Seconds() / length.Seconds()
	}
	b.ReportMetric(percent(), "idle-%")
	l.run(fmt.Sprintf("%s; touch %s/saved; exec sleep 86400", images("a", min(*costScale*21_000, 149_000)), l.witness))
	l.await("saved")
	time.Sleep(*costAfter) // minor changes wait that long
	b.ReportMetric(percent(), "sleeping-%")
	l.reportMemory()
}

// benchmarkSmallFiles adds 45 files in three steps, and subtracts the traffic of a calm period.
func benchmarkSmallFiles(b *testing.B) {
	l := newCostLab(b, 4)
	l.run(fmt.Sprintf(`%[2]s; touch %[1]s/saved; until [ -e %[1]s/go ]; do sleep 1; done; for i in 1 2 3; do %[3]s; sleep 5; done; exec sleep 86400`,
		l.witness, images("a", *costScale*5000), images("b$i", 15)))
	l.await("saved")
	time.Sleep(*costAfter)
	l.settle()
	traffic := func() float64 {
		before := loopbackMiB(b)
		time.Sleep(90 * time.Second)
		return (loopbackMiB(b) - before) * 1024
	}
	calm := traffic()
	l.must(os.WriteFile(filepath.Join(l.witness, "go"), nil, 0o644))
	b.ReportMetric(traffic()-calm, "sent-KiB")
	b.ReportMetric(calm, "calm-KiB")
}

// benchmarkLargeFile measures the time from a save to its durable copy, and the same for rsync.
func benchmarkLargeFile(b *testing.B) {
	save := fmt.Sprintf("head -c %d /dev/urandom > last.pt; sync last.pt", *costScale<<30)
	source := b.TempDir()
	runTool(b, "sh", "-c", `cd "$0"; `+save, source)
	_, took := rsyncCost(b, source, "--fsync")
	b.ReportMetric(took.Seconds(), "rsync-s")
	runTool(b, "rm", "-r", source)

	l := newCostLab(b, 4)
	l.run(fmt.Sprintf("%s; touch %s/saved; exec sleep 86400", save, l.witness))
	saved := l.await("saved")
	l.eventually(costPatience, "the copy", func() bool {
		time.Sleep(100 * time.Millisecond)
		p := l.get(l.machines[0], 1).Protection
		return p != nil && p.SavedAt != nil
	})
	b.ReportMetric(time.Since(saved).Seconds(), "protect-s")
	l.reportMemory()
}

// trainingScript keeps all cores busy, and saves 40 MiB after each epoch.
const trainingScript = `
import os, torch
torch.set_num_threads(os.cpu_count())
torch.manual_seed(0)
model = torch.nn.Sequential(*[layer for _ in range(6) for layer in (torch.nn.Conv2d(256, 256, 3, padding=1), torch.nn.ReLU())])
optimizer = torch.optim.Adam(model.parameters(), 1e-4)
for epoch in range(32):
    for step in range(15):
        x = torch.randn(16, 256, 8, 8)
        loss = (model(x) - x.abs()).square().mean()
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
    print(f"epoch {epoch} loss {loss.item():.4f}", flush=True)
    torch.save({"model": model.state_dict(), "optimizer": optimizer.state_dict()}, "last.pt")
open(%q, "w").close()
`

// benchmarkTraining alternates between a terminal and the queue. The time in the queue begins with
// the submission. All four nodes run during both, on the same cores.
func benchmarkTraining(b *testing.B) {
	const rounds = 3
	l := newCostLab(b, 4)
	var ratios, shares []float64
	for round := range rounds {
		done := fmt.Sprint("done-", round)
		script := fmt.Sprintf(trainingScript, filepath.Join(l.witness, done))
		began := time.Now()
		runTool(b, "sh", "-c", `cd "$0" && /usr/bin/python3 -c "$1"`, b.TempDir(), script)
		terminal := l.await(done).Sub(began)
		l.must(os.Remove(filepath.Join(l.witness, done)))

		before := l.cpuOf(l.machines[0])
		began = time.Now()
		l.submit(l.machines[0], api.AddRequest{Command: []string{"/usr/bin/python3", "-c", script}})
		time.Sleep(terminal * 9 / 10) // polling would cost the training
		queued := l.await(done).Sub(began)
		shares = append(shares, 100*(l.cpuOf(l.machines[0])-before).Seconds()/queued.Seconds()/float64(runtime.NumCPU()))
		ratios = append(ratios, queued.Seconds()/terminal.Seconds())
		b.Logf("%v in a terminal, %v in the queue", terminal, queued)
		l.waitStatus(l.machines[0], uint64(round+1), fsm.Completed)
		l.settle()
	}
	slices.Sort(ratios)
	slices.Sort(shares)
	b.ReportMetric(ratios[rounds/2], "time/terminal")
	b.ReportMetric(shares[rounds/2], "node-%-of-machine")
}
