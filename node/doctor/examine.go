// Package doctor checks whether this machine can run a node: disk space and speed, GPU drivers,
// and control over processes.
package doctor

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/node/internal/gpu"
	"github.com/deveronica/cvlab/ui/api"
)

// Finding is the result of one check.
type Finding = api.Finding

// Examine looks at what a node needs of this machine: a disk, GPUs with a driver, and processes
// that obey. It leaves nothing behind. supervisor is the program with its first arguments that
// stands over experiments. excluded is the setting exclude_gpus. Without a dataDir, only the GPUs
// are checked.
func Examine(ctx context.Context, dataDir string, supervisor, excluded []string) []Finding {
	if dataDir == "" {
		return []Finding{examineGPUs(ctx, excluded)}
	}
	node, err := datadir.ReadRunning(dataDir)
	if err != nil || !isRunning(node.PID) {
		node = datadir.Running{}
	}
	gpus := passed("GPUs", message.New("doctor.simulated", "count", node.SimulatedGPUs))
	if node.SimulatedGPUs == 0 {
		gpus = examineGPUs(ctx, excluded)
	}
	found := []Finding{examineRoom(dataDir), examineSync(dataDir), gpus, examineProcesses(ctx, supervisor), examineResources(node.PID)}
	if node.PID == 0 { // a running node tests this with a job
		if err := CheckAccess(dataDir); err != nil {
			found = append(found, failed("data directory", message.Of(err), message.Message{}))
		}
	}
	return found
}

// littleRoom is below what a node works with for long: its reserve, its log, and output of a few
// runs.
const littleRoom = 5 << 30

func examineRoom(dataDir string) Finding {
	f := Finding{Check: "disk"}
	disk, err := diskbudget.Measure(datadir.Nearest(dataDir))
	if err != nil {
		f.Detail = fmt.Sprintf("%s: %v", dataDir, err)
		f.Fix = "choose another directory with --data"
		return f
	}
	f.Detail = fmt.Sprintf("%s has %d GiB free", dataDir, disk.Free>>30)
	if kind, fault := datadir.JudgeFilesystem(disk.Type); fault != "" {
		f.Detail = fmt.Sprintf("%s is on %s: %s", dataDir, kind, fault)
		f.Fix = "choose a directory on a local disk with --data"
		return f
	}
	larger, room := disk.Larger()
	f.OK = disk.Free >= littleRoom && disk.FitsFiles(0)
	move := "choose another disk with --data"
	if datadir.Begun(dataDir) {
		move = "move to another disk with sudo cvlab install --move-to"
	}
	if larger != "" {
		f.Detail += fmt.Sprintf(", while %s has %d GiB", filepath.Dir(larger), room>>30)
		move += " " + larger
	}
	switch {
	case !disk.FitsFiles(0):
		f.Detail += fmt.Sprintf("; only %d inodes are left", disk.FreeInodes)
		f.Fix = "remove small files, which du --inodes -x finds, or " + move
	case !f.OK:
		f.Fix = "free up disk space, or " + move
	case larger != "" && !datadir.Begun(dataDir): // a node reports this itself
		return warning(f.Check, message.Plain(f.Detail), message.Plain(move))
	}
	return f
}

// slowSync is a time for one small durable write from which on every change of the queue is felt.
const slowSync = 50 * time.Millisecond

func examineSync(dataDir string) Finding {
	f := Finding{Check: "disk speed"}
	dir, err := os.MkdirTemp(datadir.Nearest(dataDir), ".cvlab-doctor-")
	if err != nil {
		return failed(f.Check, message.Of(err), message.New("doctor.no_write_fix"))
	}
	defer os.RemoveAll(dir)
	var took []time.Duration
	for range 15 {
		began := time.Now()
		if err := atomicfile.Write(filepath.Join(dir, "probe"), make([]byte, 4096), 0o600); err != nil {
			f.Detail = err.Error()
			f.Fix = "check the disk for errors, or choose another one with --data"
			return f
		}
		took = append(took, time.Since(began))
	}
	slices.Sort(took)
	median := took[len(took)/2]
	f.OK = median < slowSync
	f.Detail = fmt.Sprintf("a small synced write takes %.1f ms", float64(median.Microseconds())/1000)
	if !f.OK {
		f.Fix = "put the data directory on an SSD with --data"
	}
	return f
}

func examineGPUs(ctx context.Context, excluded []string) Finding {
	f := Finding{Check: "GPUs"}
	exclude, err := gpu.ParseExclusions(excluded)
	if err != nil {
		f.Detail = err.Error()
		f.Fix = "correct the setting exclude_gpus"
		return f
	}
	m, err := gpu.Open(ctx, gpu.Options{Exclude: exclude, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		f.Detail = err.Error()
		f.Fix = "check the output of nvidia-smi"
		return f
	}
	defer m.Close()
	began := time.Now()
	r := m.Measure(ctx)
	return judgeGPUs(r, gpu.CountOnBus("/sys/bus/pci/devices"), time.Since(began))
}

// slowGPUs is from when on the cards were most likely started for the answer. A driver that keeps
// them on answers within a part of it.
const slowGPUs = time.Second

// judgeGPUs compares what the driver tells, and how long that took, with the cards that are there.
func judgeGPUs(r gpu.Reading, cards int, took time.Duration) Finding {
	f := Finding{Check: "GPUs", OK: true}
	var bad, fixes []string
	for _, t := range gpu.Troubles(r) {
		what, fix, _ := strings.Cut(t.String(), ": ")
		bad, fixes = append(bad, what), append(fixes, fix)
	}
	for _, g := range r.GPUs {
		if g.State != gpu.OK && g.State != gpu.Excluded && g.Trouble.IsZero() {
			bad = append(bad, fmt.Sprintf("GPU %d is %s", g.Index, g.State))
			fixes = append(fixes, "check the output of nvidia-smi -q and sudo dmesg; a reboot often helps")
		}
	}
	switch {
	case len(bad) > 0:
		f.OK = false
		f.Detail = strings.Join(bad, "; ")
		f.Fix = strings.Join(slices.Compact(fixes), "; ")
	case len(r.GPUs) == 0 && cards > 0:
		f.OK = false
		f.Detail = fmt.Sprintf("found %d NVIDIA GPUs, but no driver responds", cards)
		f.Fix = "sudo ubuntu-drivers install && sudo reboot (elsewhere: install NVIDIA's driver)"
	case len(r.GPUs) == 0:
		f.Detail = f.Codes.Say("detail", message.New("doctor.no_gpu"))
	default:
		f.Detail = fmt.Sprintf("%s, reported by %s", gpu.Summary(r.GPUs), r.Source)
		if took >= slowGPUs && r.Source != "simulated" {
			f.Detail += fmt.Sprintf(" after %.1f s: the driver reinitializes them for each process", took.Seconds())
			f.Fix = "enable persistence mode: sudo systemctl enable --now nvidia-persistenced (or, until the next reboot, sudo nvidia-smi -pm 1). " +
				"On Ubuntu, that service passes --no-persistence-mode; see cvlab help runs#gpus for the override"
		}
	}
	return f
}

func examineProcesses(ctx context.Context, program []string) Finding {
	means, err := supervisor.Try(ctx, program)
	if err != nil {
		return failed("processes", message.New("doctor.no_control", "error", err), message.New("doctor.no_control_fix"))
	}
	return passed("processes", message.New("doctor.control", "means", means))
}
