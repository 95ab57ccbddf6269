package outcome

import (
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
)

var (
	// noKernels matches the errors of CUDA, ROCm and their compilers for a GPU model that the code
	// was not built for.
	noKernels = pattern(`(?i)no kernel image is available|(?:cuda|hip)_?Error_?No_?(?:KernelImageForDevice|Binary_?For_?Gpu)|` +
		`(?:(?:CUDA|HIP) error|error in \w+): invalid device function|CU(?:BLAS|DNN)_STATUS_(?:NOT_SUPPORTED_)?ARCH_MISMATCH|` +
		`invalid value for --gpu-architecture|Unsupported gpu architecture|is not defined for option 'gpu-name'`)
	// oldCompiler matches the error of a driver that is older than the PTX that it has to compile.
	oldCompiler = pattern(`(?i)PTX was compiled with an unsupported toolchain|cuda_?Error_?Unsupported_?Ptx_?Version`)
	// noLibrary matches the dynamic loader's errors for a library that is missing or too old. A
	// library that the program names by its path is the program's own.
	noLibrary = pattern(`(?:^|[\s'"])lib[\w+.-]+\.so[\d.]*: cannot open shared object file|` +
		"version `(?:GLIBC|GLIBCXX|CXXABI)_[\\d.]+' not found")
	// noCompiler matches the errors of Triton, torch.compile and JIT extensions on a machine that
	// lacks a C compiler or the CUDA toolkit.
	noCompiler = pattern(`Failed to find C compiler|No working C\+\+ compiler found|InvalidCxxCompiler|` +
		`CUDA_HOME (?:environment variable is not set|does not exist)|` +
		`No such file or directory: '(?:\S*/)?nvcc'|\bnvcc: (?:command )?not found|'which', 'c\+\+'`)
	// handled matches a line by which a program says that it does without the code in question.
	handled = pattern(`(?i)warn|fall(?:s|ing)?[ -]?back`)
)

// minRepeats is how often each rank must print a mismatch. Libraries that try a kernel before they
// choose another one print it less often.
const minRepeats = 10

// RepeatedMismatch returns the mismatch that a program on some GPUs keeps printing, with its line,
// or "". Many extensions print CUDA's error and return without having computed anything.
func RepeatedMismatch(tail []byte, gpus int) (kind fsm.Mismatch, line string) {
	count := 0
	for text := range strings.FieldsFuncSeq(string(tail), func(r rune) bool { return r == '\n' || r == '\r' }) {
		// The patterns are too slow for all output of all runs.
		lower := strings.ToLower(text)
		mayMatch := slices.ContainsFunc(mismatchWords, func(word string) bool { return strings.Contains(lower, word) })
		if !mayMatch || handled().MatchString(text) {
			continue
		}
		if found := kernelMismatch(text); found != "" {
			kind = found
			line = text
			count++
		}
	}
	if count < minRepeats*gpus {
		return "", ""
	}
	return kind, LastLine([]byte(line))
}

// mismatchWords has a part of each alternative of noKernels and oldCompiler that a kernel launch
// can cause.
var mismatchWords = []string{"kernel image", "kernelimage", "binary", "device function", "ptx"}

// kernelMismatch returns the mismatch of a GPU that a line reports, or "".
func kernelMismatch(line string) fsm.Mismatch {
	switch {
	case noKernels().MatchString(line):
		return fsm.MismatchKernels
	case oldCompiler().MatchString(line):
		return fsm.MismatchDriver
	}
	return ""
}

// mismatchOf returns the way in which the environment does not suit the machine, with the line that
// says so, or "". Programs also print such errors as warnings and continue, so only the reason for
// the failure counts. Without an exception, that is any line about kernels, because native code
// prints the error and exits, and a launcher's summary follows.
func mismatchOf(tail []byte) (fsm.Mismatch, string) {
	reason := reasonOf(tail)
	lines := shownLines(tail)
	if noLibrary().MatchString(reason) || noCompiler().MatchString(reason) {
		return fsm.MismatchLibrary, reason
	}
	if cause := causeOf(exceptions(lines)); cause != "" && !consequence().MatchString(cause) {
		lines = []string{cause}
	}
	for _, line := range slices.Backward(lines) {
		if kind := kernelMismatch(line); kind != "" {
			return kind, clipLine(line)
		}
	}
	return "", ""
}
