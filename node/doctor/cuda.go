package doctor

import (
	"context"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/gpu"
	"github.com/deveronica/cvlab/node/internal/gpu/cuda"
)

// ListCUDAFlag is the argument of "cvlab supervise" that selects ListCUDA.
const ListCUDAFlag = "--list-cuda-devices"

// devicePrefix tells the lines of ListCUDA from whatever the driver prints.
const devicePrefix = "cuda device "

// ListCUDA is the program of the test job on a GPU. It prints the devices that CUDA sees, and
// returns an exit code.
func ListCUDA(w io.Writer) int {
	uuids, err := cuda.Devices()
	if err != nil {
		fmt.Fprintln(w, err)
		return 1
	}
	for _, uuid := range uuids {
		fmt.Fprintln(w, devicePrefix+uuid)
	}
	return 0
}

// checkCUDA runs a test job on each idle GPU. A machine without GPUs has no finding.
func (h *Host) checkCUDA(ctx context.Context) []Finding {
	r := h.GPUs()
	if len(r.GPUs) == 0 {
		return nil
	}
	if why := h.whyNoCUDA(r.Source); !why.IsZero() {
		return []Finding{skipped(checkCUDA, why, message.Message{})}
	}
	return h.testGPUs(ctx, r.GPUs)
}

// whyNoCUDA returns why CUDA cannot be tested on this machine, or the zero message.
func (h *Host) whyNoCUDA(source string) message.Message {
	program, err := os.Stat(proc.Executable)
	switch {
	case source == "simulated":
		return message.New("doctor.cuda_simulated")
	case source == "amdgpu":
		return message.New("doctor.cuda_amd")
	case !cuda.Supported:
		return message.New("doctor.cuda_no_cgo")
	case !h.NoAccess.IsZero():
		return message.New("doctor.cuda_no_account")
	case os.Geteuid() == 0 && err == nil && program.Mode()&0o001 == 0:
		return message.New("doctor.cuda_private_binary")
	}
	return message.Message{}
}

// testGPUs tests the GPUs one at a time. Those that are out of service are left to the alerts.
func (h *Host) testGPUs(ctx context.Context, gpus []gpu.GPU) (found []Finding) {
	var works, busy, late []string
	var user string
	var errs []error
	failing := map[string][]string{} // by the text of the error, which is often the same for all
	for _, g := range gpus {
		index := strconv.Itoa(g.Index)
		switch {
		case g.State != gpu.OK:
			continue
		case h.Held(g.UUID), len(g.Processes) > 0 && (g.Utilization > 0 || g.LoadUnknown || g.Exclusive):
			busy = append(busy, index)
			continue
		case ctx.Err() != nil:
			late = append(late, index)
			continue
		}
		account, output, err := h.TestGPU(ctx, g.UUID, append(executor.OwnSupervisor(), ListCUDAFlag))
		user = account
		switch seen := devicesIn(output); {
		case err != nil && ctx.Err() != nil:
			late = append(late, index)
		case err != nil:
			if failing[err.Error()] == nil {
				errs = append(errs, err)
			}
			failing[err.Error()] = append(failing[err.Error()], index)
		case len(seen) != 1 || !isDevice(g, seen[0]):
			detail := message.New("doctor.cuda_other", "gpu", index, "uuid", g.UUID, "seen", "["+strings.Join(seen, ", ")+"]")
			found = append(found, failed(checkCUDA, detail, message.New("doctor.cuda_other_fix")))
		default:
			works = append(works, index)
		}
	}
	for _, err := range errs {
		detail := message.New("doctor.cuda_failed", "gpu", strings.Join(failing[err.Error()], ", "), "account", user, "error", message.Of(err))
		found = append(found, failed(checkCUDA, detail, message.New("doctor.cuda_failed_fix")))
	}
	if works != nil {
		found = append(found, passed(checkCUDA, message.New("doctor.cuda_works", "gpus", strings.Join(works, ", "), "account", user)))
	}
	if busy != nil {
		found = append(found, skipped(checkCUDA, message.New("doctor.cuda_busy", "gpus", strings.Join(busy, ", ")), message.Message{}))
	}
	if late != nil {
		found = append(found, warning(checkCUDA, message.New("doctor.cuda_late", "gpus", strings.Join(late, ", "), "limit", jobTimeout), message.New("doctor.cuda_late_fix")))
	}
	return found
}

// devicesIn returns the UUIDs in the output of ListCUDA.
func devicesIn(output []byte) (uuids []string) {
	for line := range strings.Lines(string(output)) {
		if uuid, ok := strings.CutPrefix(line, devicePrefix); ok {
			uuids = append(uuids, strings.TrimSpace(uuid))
		}
	}
	return uuids
}

// isDevice reports whether CUDA's UUID can be that of g. Drivers before version 470 name a MIG
// instance MIG-GPU-UUID/1/0, and the UUID of a Jetson's only GPU is not one that CUDA knows.
func isDevice(g gpu.GPU, uuid string) bool {
	standard := strings.HasPrefix(g.UUID, "GPU-") || strings.HasPrefix(g.UUID, "MIG-")
	return !standard || strings.Contains(strings.ToLower(g.UUID), uuid)
}
