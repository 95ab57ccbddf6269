//go:build full

package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

var (
	costMiB     = flag.Int("cost.mib", 4096, "MiB that the run of BenchmarkStorageCost saves")
	costFiles   = flag.Int("cost.files", 40, "number of files that it saves")
	costProgram = flag.String("cost.program", "", "cvlab binary to measure instead of this source")
	costQuiet   = flag.Duration("cost.quiet", 10*time.Second, "idle time after which copying counts as finished")
	costAfter   = flag.Duration("cost.after", time.Minute, "time from the end of a run until its disk use is measured")
)

const costPatience = 30 * time.Minute

// BenchmarkStorageCost measures what the files of an unmodified script cost a lab of three nodes.
// Run it as root on an idle machine, because it counts all loopback traffic. TMPDIR selects the
// disk.
//
//	go test -tags full ./cmd/cvlab -run '^$' -bench StorageCost -benchtime 1x -timeout 1h
func BenchmarkStorageCost(b *testing.B) {
	b.Run("save", benchmarkSave)
	b.Run("retry", benchmarkRetry)
	b.Run("resume-with-copy", func(b *testing.B) { benchmarkResume(b, slices.MaxFunc) })
	b.Run("resume-without-copy", func(b *testing.B) { benchmarkResume(b, slices.MinFunc) })
	b.Run("moves", benchmarkMoves)
}

// benchmarkSave measures the first copy, to show how it scales with -cost.mib and -cost.files.
func benchmarkSave(b *testing.B) {
	l := newCostLab(b, 3)
	before := l.cpu()
	l.saveAndFail()
	b.ReportMetric((time.Since(l.await("saved")) - *costQuiet).Seconds(), "copy-s")
	b.ReportMetric((l.cpu() - before).Seconds(), "cpu-s")
	b.ReportMetric(float64(diskMiB(b, l.dir))/float64(*costMiB), "disk/content")
	l.reportMemory()
}

// benchmarkRetry compares a retry on the same machine with cp and rsync.
func benchmarkRetry(b *testing.B) {
	source := b.TempDir()
	runTool(b, "sh", "-c", `cd "$0"; `+saveFiles(*costFiles), source)
	cp := copyTime(b, source)
	rsync, _ := rsyncCost(b, source)
	runTool(b, "rm", "-r", source)

	l := newCostLab(b, 3)
	before := l.cpu()
	began := time.Now()
	l.saveAndFail()
	b.ReportMetric((time.Since(began) - *costQuiet).Seconds(), "save+copy-s")
	held := l.retry(func() {})
	l.settle()
	cpu := l.cpu() - before
	gib := float64(*costMiB) / 1024
	b.ReportMetric(cp.Seconds(), "cp-s")
	b.ReportMetric(held.Seconds()/cp.Seconds(), "held/cp")
	b.ReportMetric(cpu.Seconds()/gib, "cpu-s/GiB")
	b.ReportMetric(rsync.Seconds()/gib, "rsync-cpu-s/GiB")
	b.ReportMetric(cpu.Seconds()/rsync.Seconds(), "cpu/rsync")
	l.reportMemory()
}

// benchmarkResume retries a run on the other machine that pick selects by its disk use.
func benchmarkResume(b *testing.B, pick func([]*machine, func(x, y *machine) int) *machine) {
	l := newCostLab(b, 3)
	empty := map[*machine]int{}
	for _, m := range l.machines {
		empty[m] = diskMiB(b, m.Dir)
	}
	l.saveAndFail()
	has := func(m *machine) int { return diskMiB(b, m.Dir) - empty[m] }
	target := pick(l.machines[1:], func(x, y *machine) int { return has(x) - has(y) })
	b.ReportMetric(float64(max(0, *costMiB-has(target))), "missing-MiB")
	l.only(target)
	before := loopbackMiB(b)
	pending := before
	l.retry(func() {
		l.eventually(costPatience, "the assignment", func() bool {
			pending = loopbackMiB(b)
			return len(l.get(target, 1).Attempts) > 1
		})
	})
	b.ReportMetric(pending-before, "sent-pending-MiB")
	b.ReportMetric(loopbackMiB(b)-pending, "sent-assigned-MiB")
	l.reportMemory()
}

// benchmarkMoves measures the disk use of a run that adds files in each of five attempts.
func benchmarkMoves(b *testing.B) {
	const attempts = 5
	l := newCostLab(b, 3)
	each := max(1, *costFiles/attempts)
	empty := diskMiB(b, l.dir)
	l.run(fmt.Sprintf(`%s; touch %s/saved-$CVLAB_ATTEMPT; [ $CVLAB_ATTEMPT -lt %d ] && exec sleep 86400; [ $(ls out | wc -l) = %d ]`,
		saveFiles(each), l.witness, attempts, attempts*each))
	for n := 1; n < attempts; n++ {
		l.await(fmt.Sprint("saved-", n))
		l.settle()
		l.only(l.machines[n%3])
		l.machines[0].cvlabWithin(costPatience, "machine", "drain", l.machines[(n-1)%3].Name, "--now")
	}
	l.await(fmt.Sprint("saved-", attempts))
	l.waitStatus(l.machines[0], 1, fsm.Completed)
	time.Sleep(*costAfter)
	content := float64(attempts*each*costFileSize()) / (1 << 20)
	b.ReportMetric(float64(diskMiB(b, l.dir)-empty)/content, "disk/content")
	l.reportMemory()
}

func costFileSize() int { return *costMiB << 20 / *costFiles }

// saveFiles returns a script that writes count new, incompressible files.
func saveFiles(count int) string {
	return fmt.Sprintf(`mkdir -p out; head -c %d /dev/urandom | split -b %d -d -a 7 --additional-suffix .bin - out/model-$CVLAB_ATTEMPT-`,
		count*costFileSize(), costFileSize())
}

// costLab is a lab with one experiment, which starts on the first machine.
type costLab struct {
	*lab
	b *testing.B
}

func newCostLab(b *testing.B, machines int) costLab {
	var env []string
	if *costProgram != "" {
		env = []string{programVariable + *costProgram}
	}
	l := costLab{newLabWith(b, env, machines, "--sim-gpus", "1"), b}
	l.only(l.machines[0])
	b.ReportMetric(0, "ns/op")
	return l
}

// only drains all machines but one.
func (l costLab) only(open *machine) {
	for _, m := range l.machines {
		if m != open {
			m.must("machine", "drain", m.Name)
		}
	}
	open.must("machine", "resume", open.Name)
}

func (l costLab) run(script string) {
	l.submit(l.machines[0], api.AddRequest{Command: []string{"sh", "-c", script}})
}

// saveAndFail runs a first attempt, and waits for its copies. A second attempt counts the files.
func (l costLab) saveAndFail() {
	l.run(fmt.Sprintf(`touch %[1]s/started-$CVLAB_ATTEMPT; if [ $CVLAB_ATTEMPT = 1 ]; then %s; touch %[1]s/saved; exit 1; fi; [ $(ls out | wc -l) = %[3]d ]`,
		l.witness, saveFiles(*costFiles), *costFiles))
	l.await("saved")
	l.waitStatus(l.machines[0], 1, fsm.Failed)
	l.settle()
}

// retry runs the second attempt, and returns how long it held its GPU before its script started.
func (l costLab) retry(meanwhile func()) time.Duration {
	asked := time.Now()
	l.machines[0].must("retry", "1")
	meanwhile()
	started := l.await("started-2")
	held := started.Sub(l.waitStatus(l.machines[0], 1, fsm.Completed).Attempts[1].AssignedAt)
	l.b.ReportMetric(held.Seconds(), "gpu-held-s")
	l.b.ReportMetric(started.Sub(asked).Seconds(), "retry-to-start-s")
	return held
}

// await returns when the script created a witness file. Polling the nodes would cost them CPU time.
func (l costLab) await(name string) (at time.Time) {
	l.eventually(costPatience, "the file "+name, func() bool {
		info, err := os.Stat(filepath.Join(l.witness, name))
		if err == nil {
			at = info.ModTime()
		}
		return err == nil
	})
	return at
}

// settle waits until the nodes have used less than a fifth of a core in each second of costQuiet.
func (l costLab) settle() {
	busy := time.Now()
	l.eventually(costPatience, "idle nodes", func() bool {
		before := l.cpu()
		if time.Sleep(time.Second); l.cpu()-before >= time.Second/5 {
			busy = time.Now()
		}
		return time.Since(busy) >= *costQuiet
	})
}

// cpu returns the CPU time of all nodes, without that of jobs and their supervisors.
func (l costLab) cpu() time.Duration { return l.cpuOf(l.machines...) }

func (l costLab) cpuOf(machines ...*machine) (sum time.Duration) {
	const utime, stime, tick = 11, 12, 10 * time.Millisecond
	for _, m := range machines {
		stat := fmt.Sprintf("/proc/%d/stat", m.Daemon().Process.Pid)
		sum += time.Duration(procField(l.b, stat, ") ", utime)+procField(l.b, stat, ") ", stime)) * tick
	}
	return sum
}

func (l costLab) reportMemory() {
	peak := 0.0
	for _, m := range l.machines {
		peak = max(peak, procField(l.b, fmt.Sprintf("/proc/%d/status", m.Daemon().Process.Pid), "VmHWM:", 0))
	}
	l.b.ReportMetric(peak/1024, "node-peak-MiB")
}
