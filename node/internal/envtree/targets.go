package envtree

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"regexp"
	"sync"
)

const (
	// maxTorchLibrary limits what is read of libtorch_python.so, which has about 30 MB.
	maxTorchLibrary = 1 << 30
	// maxTargets is the length of the longest list of targets that is recognized.
	maxTargets = 512
)

// targetList matches the C string that torch.cuda.get_arch_list splits.
var targetList = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:(?:sm|compute)_\d{2,3}[a-z]? ?)+\x00$`)
})

// torchTargets returns the GPU architectures for which the PyTorch package in dir was compiled,
// such as "sm_80 sm_90 compute_90", or "" if it finds none. No metadata has them, and importing the
// package would run the user's code. Wheels have the library in the package; conda's packages have
// it there or link it from there.
func (r root) torchTargets(dir string) string {
	f, err := r.open(dir+"/lib/libtorch_python.so", 0)
	if err != nil {
		return ""
	}
	defer f.Close()
	longest := ""
	for texts := bufio.NewReaderSize(io.LimitReader(f, maxTorchLibrary), 64<<10); err == nil || errors.Is(err, bufio.ErrBufferFull); {
		var text []byte
		text, err = texts.ReadSlice(0)
		likely := bytes.HasPrefix(text, []byte("sm_")) || bytes.HasPrefix(text, []byte("compute_"))
		if likely && len(text) <= maxTargets && len(text)-1 > len(longest) && targetList().Match(text) {
			longest = string(bytes.TrimRight(text, " \x00"))
		}
	}
	if !errors.Is(err, io.EOF) {
		return ""
	}
	return longest
}
