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
	// xidOffBus is the driver's number for a card that does not answer on its bus any more.
	xidOffBus = 79
	// xidRecovery is its number for a change of what a card needs before it works again.
	xidRecovery = 154
)

// kernelLog reads the faults of cards (XID) that NVIDIA's driver writes into the kernel's log, from when it was opened: what was before may have
// been mended by a reset, of which the log says nothing. Many systems show their log to root only; then there are none.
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
		_ = unix.Close(k.fd) // nothing was written
		k.fd = -1
	}
}

// read takes in what has been logged since it was read last. Each read gives one record.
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

// note takes in a line. Only what is a card's own fault counts; programs cause most others, such as 13, 31, 43 and 45.
func (k *kernelLog) note(line string) {
	m := xidLine().FindStringSubmatch(line)
	if m == nil {
		return
	}
	bus := busAddress(m[1])
	xid, _ := strconv.Atoi(m[2]) // digits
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

// cardsFault says whether a card needs a reset, or more, after an XID, by NVIDIA's catalogue of them.
func cardsFault(xid int) bool {
	switch xid {
	case 46, 48, 62, 64, 74, xidOffBus, 95, 110, 119, 120, 140, 143, 158:
		return true
	}
	return false
}

// busAddress gives a PCI address as the kernel's log has it: "00000000:3B:00.0" is "0000:3b:00".
func busAddress(address string) string {
	address, _, _ = strings.Cut(strings.ToLower(address), ".")
	if domain, rest, ok := strings.Cut(address, ":"); ok && len(domain) > 4 {
		return domain[len(domain)-4:] + ":" + rest
	}
	return address
}
