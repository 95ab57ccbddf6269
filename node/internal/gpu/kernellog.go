package gpu

import (
	"bytes"
	"errors"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

const (
	kernelLogPath = "/dev/kmsg"
	// xidOffBus is the XID of a GPU that no longer responds on its bus.
	xidOffBus = 79
	// xidRecovery is the XID for a change in the recovery action that a GPU needs.
	xidRecovery = 154
)

// kernelLog reads the GPU faults (XIDs) that NVIDIA's driver writes to the kernel log. It skips
// entries from before it was opened, because a reset, which is not logged, may have fixed them. On
// many systems only root can read the log; no faults are found then.
type kernelLog struct {
	fd     int
	faults map[string]int // XID by PCI address
}

func openKernelLog(path string) *kernelLog {
	k := &kernelLog{fd: -1, faults: map[string]int{}}
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return k
	}
	if _, err := unix.Seek(fd, 0, unix.SEEK_END); err != nil {
		_ = unix.Close(fd)
		return k
	}
	k.fd = fd
	return k
}

func (k *kernelLog) close() {
	if k.fd >= 0 {
		_ = unix.Close(k.fd) // opened read-only
		k.fd = -1
	}
}

// read processes the records logged since the last call. Each read system call returns one record.
func (k *kernelLog) read() {
	buf := make([]byte, 8<<10)
	for k.fd >= 0 {
		n, err := unix.Read(k.fd, buf)
		if errors.Is(err, unix.EPIPE) { // records were overwritten before they were read
			continue
		}
		if n <= 0 || err != nil {
			return
		}
		for line := range bytes.Lines(buf[:n]) {
			k.note(string(line))
		}
	}
}

var (
	xidLine = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`NVRM: Xid \(PCI:([0-9a-fA-F:]+)\): ([0-9]{1,4})[,: ]`)
	})
	recovery = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`GPU recovery action changed from .* to 0x([0-9a-fA-F]+)`)
	})
)

// note processes a log line. Only faults of the GPU itself count; most others, such as 13, 31, 43
// and 45, are caused by programs.
func (k *kernelLog) note(line string) {
	m := xidLine().FindStringSubmatch(line)
	if m == nil {
		return
	}
	bus := busAddress(m[1])
	xid, _ := strconv.Atoi(m[2]) // the regexp matches only digits
	if xid == xidRecovery {
		switch r := recovery().FindStringSubmatch(line); {
		case r == nil:
		case strings.Trim(r[1], "0") == "":
			delete(k.faults, bus)
		case k.faults[bus] == 0:
			k.faults[bus] = xid
		}
		return
	}
	if cardsFault(xid) && k.faults[bus] != xidOffBus {
		k.faults[bus] = xid
	}
}

// cardsFault reports whether a GPU needs at least a reset after an XID, according to NVIDIA's XID
// catalog.
func cardsFault(xid int) bool {
	switch xid {
	case 46, 48, 62, 64, 74, xidOffBus, 95, 110, 119, 120, 140, 143, 158:
		return true
	}
	return false
}

// busAddress converts a PCI address to the kernel log's format: "00000000:3B:00.0" becomes
// "0000:3b:00".
func busAddress(address string) string {
	address, _, _ = strings.Cut(strings.ToLower(address), ".")
	if domain, rest, ok := strings.Cut(address, ":"); ok && len(domain) > 4 {
		return domain[len(domain)-4:] + ":" + rest
	}
	return address
}
