package outcome

import (
	"slices"

	"github.com/deveronica/cvlab/fsm"
)

var (
	// noKernels matches the errors of CUDA, ROCm and their compilers for a GPU model that the code
	// was not built for.
	noKernels = pattern(`(?i)no kernel image is available|(?:cuda|hip)_?Error_?No_?(?:KernelImageForDevice|Binary_?For_?Gpu)|` +
		`(?:CUDA|HIP) error: invalid device function|CU(?:BLAS|DNN)_STATUS_(?:NOT_SUPPORTED_)?ARCH_MISMATCH|` +
		`invalid value for --gpu-architecture|Unsupported gpu architecture|is not defined for option 'gpu-name'`)
	// oldCompiler matches the error of a driver that is older than the PTX that it has to compile.
	oldCompiler = pattern(`(?i)PTX was compiled with an unsupported toolchain|cuda_?Error_?Unsupported_?Ptx_?Version`)
	// noLibrary matches the dynamic loader's errors for a library that is missing or too old. A
	// library that the program names by its path is the program's own.
	noLibrary = pattern(`(?:^|[\s'"])lib[\w+.-]+\.so[\d.]*: cannot open shared object file|` +
		"version `(?:GLIBC|GLIBCXX|CXXABI)_[\\d.]+' not found")
)

// mismatchOf returns the way in which the environment does not suit the machine, with the line that
// says so, or "". Programs also print such errors as warnings and continue, so only the reason for
// the failure counts. Without an exception, that is any line about kernels, because native code
// prints the error and exits, and a launcher's summary follows.
func mismatchOf(tail []byte) (fsm.Mismatch, string) {
	reason, lines := reasonOf(tail), shownLines(tail)
	if noLibrary().MatchString(reason) {
		return fsm.MismatchLibrary, reason
	}
	if cause := causeOf(exceptions(lines)); cause != "" && !consequence().MatchString(cause) {
		lines = []string{cause}
	}
	for _, line := range slices.Backward(lines) {
		switch {
		case noKernels().MatchString(line):
			return fsm.MismatchKernels, clipLine(line)
		case oldCompiler().MatchString(line):
			return fsm.MismatchDriver, clipLine(line)
		}
	}
	return "", ""
}
