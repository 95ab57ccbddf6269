package programs

import (
	"encoding/binary"
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// events is a subscription to the kernel's process events. See linux/cn_proc.h.
type events struct{ socket *os.File }

const (
	connectorID    = 1 // CN_IDX_PROC and CN_VAL_PROC
	listen, ignore = 1, 2
	ackEvent       = 0
	exitEvent      = 0x80000000
)

// header precedes requests and events. It ends in struct cn_msg.
type header struct {
	unix.NlMsghdr
	Index, Value, _, Ack uint32
	Size, _              uint16
}

// event is the beginning of struct proc_event.
type event struct {
	Header  header
	What    uint32
	_       [12]byte
	Thread  uint32 // or the error in an ackEvent
	Process uint32
	Status  unix.WaitStatus
}

// openEvents subscribes, or returns nil. The kernel refuses in a container, and before Linux 6.6
// also without root.
func openEvents() *events {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, unix.NETLINK_CONNECTOR)
	if err != nil {
		return nil
	}
	e := &events{os.NewFile(uintptr(fd), "process events")}
	if unix.Bind(fd, &unix.SockaddrNetlink{Groups: connectorID}) == nil && e.request(listen) == nil {
		// Any answer is already there, possibly behind some events.
		for buf := make([]byte, 128); ; {
			n, err := unix.Read(fd, buf)
			if err != nil {
				break
			}
			if got := decode(buf[:n]); got.What == ackEvent && got.Header.Ack == uint32(os.Getpid())+1 && got.Thread == 0 {
				return e
			}
		}
	}
	e.socket.Close()
	return nil
}

func (e *events) request(operation uint32) error {
	request := struct {
		Header    header
		Operation uint32
	}{header{Index: connectorID, Value: connectorID, Ack: uint32(os.Getpid()), Size: 4}, operation}
	request.Header.Len = uint32(binary.Size(request))
	request.Header.Type = unix.NLMSG_DONE
	return binary.Write(e.socket, binary.NativeEndian, request)
}

func decode(data []byte) (e event) {
	_, _ = binary.Decode(data, binary.NativeEndian, &e) // a short message yields zero
	return e
}

// read reports the exit of each process of the machine, until close is called.
func (e *events) read(report func(pid int, status unix.WaitStatus)) {
	for buf := make([]byte, 128); ; {
		n, err := e.socket.Read(buf)
		if err != nil && !errors.Is(err, unix.ENOBUFS) {
			return
		}
		if got := decode(buf[:n]); got.What == exitEvent && got.Thread == got.Process {
			report(int(got.Process), got.Status)
		}
	}
}

func (e *events) close() {
	_ = e.request(ignore) // otherwise older kernels go on producing events, which is harmless
	e.socket.Close()
}
