package mappedpages

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// addressRange is a mapping of this process.
type addressRange struct{ start, end uintptr }

// Release unmaps the unchanged pages of a file. The caller must keep the file's mappings from moving meanwhile: other memory at their
// addresses would be lost.
func Release(path string) {
	file, err := filepath.Abs(path)
	if err == nil {
		file, err = filepath.EvalSymlinks(file)
	}
	smaps, readErr := os.ReadFile("/proc/self/smaps")
	if err != nil || readErr != nil {
		return // the pages stay, which does no harm
	}
	for _, r := range unchangedMappings(string(smaps), file) {
		_, _, _ = unix.Syscall(unix.SYS_MADVISE, r.start, r.end-r.start, unix.MADV_DONTNEED)
	}
}

// unchangedMappings finds the read-only mappings of a file that have no page of their own. The loader writes to one before it makes it
// read-only, and that would be lost.
func unchangedMappings(smaps, file string) (ranges []addressRange) {
	var r addressRange
	wanted := false
	for line := range strings.Lines(smaps) {
		switch words := strings.Fields(line); {
		case len(words) < 2:
		case !strings.HasSuffix(words[0], ":"):
			_, err := fmt.Sscanf(words[0], "%x-%x", &r.start, &r.end)
			wanted = err == nil && strings.HasPrefix(words[1], "r-") && strings.HasSuffix(line, " "+file+"\n")
		case words[0] == "Anonymous:" || words[0] == "Swap:":
			wanted = wanted && words[1] == "0"
		case words[0] == "VmFlags:" && wanted: // the last line of a mapping
			ranges = append(ranges, r)
		}
	}
	return ranges
}
