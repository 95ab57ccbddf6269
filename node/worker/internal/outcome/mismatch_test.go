//go:build full

package outcome

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

func TestMismatches(t *testing.T) {
	const (
		traceback = "Traceback (most recent call last):\n  File \"train.py\", line 1, in <module>\n    main()\n"
		kernel    = "CUDA error: no kernel image is available for execution on the device\n"
		missing   = ": cannot open shared object file: No such file or directory\n"
	)
	for _, tt := range []struct {
		name, tail string
		code       int
		want       fsm.Mismatch
		says       string
	}{
		{"PyTorch", traceback + "torch.AcceleratorError: " + kernel + "For debugging consider passing CUDA_LAUNCH_BLOCKING=1\n", 1, fsm.MismatchKernels, "no kernel image"},
		{"an abort", "terminate called after throwing an instance of 'c10::Error'\n  what():  " + kernel + "frame #0: f\n", 134, fsm.MismatchKernels, "no kernel image"},
		{"native code under a launcher", kernel + traceback + "torch.distributed.elastic.multiprocessing.errors.ChildFailedError: \n", 1, fsm.MismatchKernels, "no kernel image"},
		{"ROCm", traceback + "RuntimeError: HIP error: invalid device function\n", 1, fsm.MismatchKernels, "invalid device function"},
		{"PTX", traceback + "RuntimeError: CUDA error: the provided PTX was compiled with an unsupported toolchain.\n", 1, fsm.MismatchDriver, "PTX"},
		{"old PTX", "error in ms_deformable_im2col_cuda: invalid device function\n", 1, fsm.MismatchKernels, "invalid device function"},
		{"Triton", traceback + "RuntimeError: Failed to find C compiler. Please specify via CC\n", 1, fsm.MismatchLibrary, "C compiler"},
		{"no toolkit", traceback + "OSError: CUDA_HOME environment variable is not set.\n", 1, fsm.MismatchLibrary, "CUDA_HOME"},
		{"OpenCV", traceback + "ImportError: libGL.so.1" + missing, 1, fsm.MismatchLibrary, "libGL.so.1"},
		{"the loader", "./train: error while loading shared libraries: libstdc++.so.6" + missing, 127, fsm.MismatchLibrary, "libstdc++"},
		{"an old library", traceback + "ImportError: /lib/libstdc++.so.6: version `GLIBCXX_3.4.29' not found (required by x.so)\n", 1, fsm.MismatchLibrary, "GLIBCXX"},
		{"the program's own library", traceback + "OSError: ./build/libops.so" + missing, 1, "", "libops"},
		{"a warning about a library", "W dlerror: libnvinfer.so.7" + missing + traceback + "KeyError: 'lr'\n", 1, "", "KeyError"},
		{"a warning about kernels", "falling back: " + kernel + traceback + "KeyError: 'lr'\n", 1, "", "KeyError"},
		{"a success", kernel, 0, "", ""},
	} {
		o := Classify(exited(tt.code), []byte(tt.tail), false)
		if o.Mismatch != tt.want || !strings.Contains(o.Message.String(), tt.says) {
			t.Errorf("%s: got %q with %q, want %q with %q", tt.name, o.Mismatch, o.Message, tt.want, tt.says)
		}
	}
}
