//go:build full

package outcome

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

func TestProblemsInOutput(t *testing.T) {
	progress := strings.Repeat("epoch 1: loss 0.5\n", 20_000)
	for output, want := range map[string]string{
		"./job.sh: line 3: srun: command not found\r\n":                 "line 3: srun: command not found",
		"job.sh: 3: srun: not found\n":                                  "3: srun: not found",
		"job.sh:3: command not found: srun\n":                           "command not found: srun",
		"job.sh: 줄 3: srun: 명령어를 찾을 수 없음\n":                             "srun: 명령어를",
		"job.sh: Zeile 3: srun: Kommando nicht gefunden.\n":             "srun: Kommando",
		"job.sh: line 2: ./train: No such file or directory\n":          "./train",
		"python3: can't open file 'x.py': [Errno 2]\n":                  "x.py",
		" 10%|#\r\x1b[31mbash: x: command not found\x1b[0m\n":           "file: bash: x: command not found",
		"checkpoint not found, starting over\nINFO: cache: not found\n": "",
	} {
		all := progress + output + progress
		got := ""
		if offset, found := FindMissing(strings.NewReader(all), int64(len(all))); found {
			got = DescribeMissing([]byte(all[offset:][:TailSize])).String()
		}
		if !strings.Contains(got, want) || (want == "" && got != "") {
			t.Errorf("%q: got %q, want %q", output, got, want)
		}
	}
}

func TestGPUErrors(t *testing.T) {
	for tail, want := range map[string]fsm.Class{
		"RuntimeError: Unexpected error from cudaGetDeviceCount(). Error 803: system has unsupported display driver / cuda driver combination": fsm.ClassGPUFault,
		"Failed to initialize NVML: Driver/library version mismatch\nAssertionError":                                                           fsm.ClassGPUFault,
		"RuntimeError: CUDA error: uncorrectable ECC error encountered":                                                                        fsm.ClassGPUFault,
		"torch.OutOfMemoryError: HIP out of memory. Tried to allocate 2 GiB":                                                                   fsm.ClassGPUOOM,
		"RuntimeError: CUDA error: device-side assert triggered":                                                                               fsm.ClassUserError,
		"ValueError: error 803 in row 5":                                                                                                       fsm.ClassUserError,
	} {
		if got := Classify(exited(1), []byte(tail), false); got.Class != want || got.Fault != (want == fsm.ClassGPUFault) {
			t.Errorf("%q: got %+v, want %s", tail, got, want)
		}
	}
}
