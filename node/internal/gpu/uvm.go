package gpu

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"slices"
	"time"

	"github.com/deveronica/cvlab/executor/lib/fsutil"
)

// uvmInterval is the time between checks for nvidia-uvm, and the time limit for loading it.
const uvmInterval = 30 * time.Second

// uvmFiles exist if nvidia-uvm is usable. The device file may outlast the module.
var uvmFiles = []string{"/dev/nvidia-uvm", "/sys/module/nvidia_uvm"}

// KeepUVM loads the kernel module nvidia-uvm whenever it is missing on a machine with NVIDIA's
// driver, until ctx is done. CUDA would load it on first use, but through a setuid program, which
// has no effect in an experiment.
func (m *Monitor) KeepUVM(ctx context.Context) error {
	if source := m.Reading().Source; source != "nvml" && source != "nvidia-smi" {
		<-ctx.Done()
		return nil
	}
	logged := false
	repeat(ctx, uvmInterval, func(ctx context.Context) {
		err := loadUVM(ctx, uvmFiles)
		if err != nil && !logged && ctx.Err() == nil {
			m.log.WarnContext(ctx, "could not load nvidia-uvm, which CUDA may need; check with cvlab doctor", "error", err)
		}
		logged = err != nil
	})
	return nil
}

// loadUVM runs nvidia-modprobe if one of the files is missing.
func loadUVM(ctx context.Context, files []string) error {
	missing := func(file string) bool { return !fsutil.Exists(file) }
	if !slices.ContainsFunc(files, missing) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, uvmInterval)
	defer cancel()
	cmd := exec.CommandContext(ctx, "nvidia-modprobe", "-u", "-c", "0")
	cmd.WaitDelay = time.Second
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w %s", cmd, err, bytes.TrimSpace(out))
	}
	return nil
}
