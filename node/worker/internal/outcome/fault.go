package outcome

import (
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// gpuFault matches errors of CUDA and its driver that a program cannot cause. Illegal accesses,
// assertions and launch failures are usually the program's, and are not listed.
var gpuFault = pattern(`(?i)` + strings.Join([]string{
	// The driver was upgraded, or does not suit the libraries.
	`unsupported display driver / cuda driver combination`, `SYSTEM_?DRIVER_?MISMATCH`, `cuda.*\berror:? \(?80[234]\b`,
	`driver/library version mismatch`, `NVML_?ERROR_?LIB_?RM_?VERSION_?MISMATCH`, `does not match DSO version`,
	`forward compatibility was attempted on non supported HW`,
	`CUDA driver version is insufficient`, `NVIDIA driver on your system is too old`,
	// The driver or the fabric manager is not running.
	`couldn't communicate with the NVIDIA driver`, `CUDA_ERROR_SYSTEM_NOT_READY`, `CUDA error: system not yet initialized`,
	// The GPU is gone or broken.
	`fallen off the bus`, `GPU is lost`, `Unable to determine the device handle for GPU`,
	`uncorrectable (?:ECC|NVLink) error (?:encountered|detected)`, `CUDA_ERROR_(?:ECC|NVLINK)_UNCORRECTABLE`,
	`CUDA-capable device(?:s are|\(s\) is/are) busy or unavailable`,
}, "|"))

// faultLine returns the last line of the output that reports a fault of the GPU or its driver, or
// "" if there is none.
func faultLine(tail []byte) string {
	for _, line := range slices.Backward(shownLines(tail)) {
		if at := gpuFault().FindStringIndex(line); at != nil {
			if at[1] > maxLastLine { // PyTorch puts the error at the end of a long line
				line = "…" + strings.ToValidUTF8(line[max(0, at[0]-maxLastLine/3):], "")
			}
			return clipLine(line)
		}
	}
	return ""
}

// MachineFault returns the outcome as a failure that the machine caused. The experiment is requeued
// for another machine without using a retry, a bounded number of times. class is fsm.ClassGPUFault
// or fsm.ClassStartFailed, and why names the cause and the remedy.
func (o Outcome) MachineFault(class fsm.Class, why message.Message) Outcome {
	o.Class = class
	o.Message = why
	o.Fault = true
	o.Follows = false
	return o
}
