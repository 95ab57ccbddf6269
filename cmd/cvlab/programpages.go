//go:build linux

package main

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// addressRange is a mapping of this process.
type addressRange struct{ start, end uintptr }

// releaseProgramPages unmaps the pages of the program's file. A start or a burst of work touches most of the program, and a node at rest needs
// a small part of it. The kernel maps again what is used, from its cache, and may reclaim the rest before the memory of experiments.
func releaseProgramPages() {
	program, err := os.Readlink("/proc/self/exe")
	smaps, readErr := os.ReadFile("/proc/self/smaps")
	if err != nil || readErr != nil {
		return // the pages stay, which does no harm
	}
	for _, r := range unchangedMappings(string(smaps), program) {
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
