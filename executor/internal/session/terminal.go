package session

import (
	"encoding/binary"
	"errors"
	"io"
	"math"
	"os"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/internal/pty"
)

// maxBuffered exceeds the output that the kernel holds for a terminal. It bounds the final read,
// during which a background process may keep writing.
const maxBuffered = 256 << 10

// terminal is the pseudo-terminal of a channel.
type terminal struct {
	master, slave *os.File
	name          string // value of TERM
}

// openTerminal creates the terminal that a "pty-req" request describes.
func openTerminal(payload []byte) (*terminal, error) {
	var r struct {
		Name                         string
		Columns, Rows, Width, Height uint32
		Modes                        []byte
	}
	if err := ssh.Unmarshal(payload, &r); err != nil {
		return nil, err
	}
	master, slave, err := pty.Open()
	if err != nil {
		return nil, err
	}
	t := &terminal{master: master, slave: slave, name: r.Name}
	settings, err := unix.IoctlGetTermios(int(slave.Fd()), unix.TCGETS)
	if err == nil {
		applyModes(settings, r.Modes)
		err = errors.Join(unix.IoctlSetTermios(int(slave.Fd()), unix.TCSETS, settings), t.resize(r.Rows, r.Columns))
	}
	if err != nil {
		closeAll(master, slave)
		return nil, err
	}
	return t, nil
}

// change applies a "window-change" request.
func (t *terminal) change(payload []byte) error {
	var r struct{ Columns, Rows, Width, Height uint32 }
	if err := ssh.Unmarshal(payload, &r); err != nil {
		return err
	}
	return t.resize(r.Rows, r.Columns)
}

// resize ignores a zero size, which a client without a terminal of its own sends.
func (t *terminal) resize(rows, columns uint32) error {
	if rows == 0 || columns == 0 {
		return nil
	}
	return pty.Resize(t.master, uint16(min(rows, math.MaxUint16)), uint16(min(columns, math.MaxUint16)))
}

// copyOutput copies the terminal's output to w until either is closed, or until finish is called
// and the buffered output has been copied.
func (t *terminal) copyOutput(w io.Writer) {
	if _, err := io.Copy(w, t.master); !errors.Is(err, os.ErrDeadlineExceeded) {
		return
	}
	buffer := make([]byte, 4<<10)
	for total := 0; total < maxBuffered; {
		n, _ := pty.ReadBuffered(t.master, buffer) // any error means that nothing is left
		if n == 0 {
			return
		}
		if _, err := w.Write(buffer[:n]); err != nil {
			return
		}
		total += n
	}
}

// finish makes copyOutput stop waiting for more output.
func (t *terminal) finish() { _ = t.master.SetReadDeadline(time.Unix(1, 0)) } // it may be closed

// applyModes applies encoded terminal modes (RFC 4254, section 8). Modes without a meaning for a
// Linux pseudo-terminal, such as speed and parity, are ignored.
func applyModes(t *unix.Termios, modes []byte) {
	characters := map[uint8]int{
		ssh.VINTR: unix.VINTR, ssh.VQUIT: unix.VQUIT, ssh.VERASE: unix.VERASE, ssh.VKILL: unix.VKILL,
		ssh.VEOF: unix.VEOF, ssh.VEOL: unix.VEOL, ssh.VEOL2: unix.VEOL2, ssh.VSTART: unix.VSTART,
		ssh.VSTOP: unix.VSTOP, ssh.VSUSP: unix.VSUSP, ssh.VREPRINT: unix.VREPRINT,
		ssh.VWERASE: unix.VWERASE, ssh.VLNEXT: unix.VLNEXT, ssh.VDISCARD: unix.VDISCARD,
	}
	in := &t.Iflag
	local := &t.Lflag
	out := &t.Oflag
	flags := map[uint8]struct {
		field *uint32
		bit   uint32
	}{
		ssh.IGNPAR: {in, unix.IGNPAR}, ssh.PARMRK: {in, unix.PARMRK}, ssh.INPCK: {in, unix.INPCK},
		ssh.ISTRIP: {in, unix.ISTRIP}, ssh.INLCR: {in, unix.INLCR}, ssh.IGNCR: {in, unix.IGNCR},
		ssh.ICRNL: {in, unix.ICRNL}, ssh.IXON: {in, unix.IXON}, ssh.IXANY: {in, unix.IXANY},
		ssh.IXOFF: {in, unix.IXOFF}, ssh.IMAXBEL: {in, unix.IMAXBEL}, ssh.IUTF8: {in, unix.IUTF8},
		ssh.ISIG: {local, unix.ISIG}, ssh.ICANON: {local, unix.ICANON}, ssh.ECHO: {local, unix.ECHO},
		ssh.ECHOE: {local, unix.ECHOE}, ssh.ECHOK: {local, unix.ECHOK}, ssh.ECHONL: {local, unix.ECHONL},
		ssh.NOFLSH: {local, unix.NOFLSH}, ssh.TOSTOP: {local, unix.TOSTOP}, ssh.IEXTEN: {local, unix.IEXTEN},
		ssh.ECHOCTL: {local, unix.ECHOCTL}, ssh.ECHOKE: {local, unix.ECHOKE},
		ssh.OPOST: {out, unix.OPOST}, ssh.ONLCR: {out, unix.ONLCR}, ssh.OCRNL: {out, unix.OCRNL},
		ssh.ONOCR: {out, unix.ONOCR}, ssh.ONLRET: {out, unix.ONLRET},
	}
	const (
		size      = 5   // of an opcode and its argument
		undefined = 160 // the first opcode whose argument has no defined size
		disabled  = 255 // the argument for a character that is not in use
	)
	t.Iflag |= unix.IUTF8 // so that backspace erases a whole character, unless the client objects
	for ; len(modes) >= size && modes[0] != 0 && modes[0] < undefined; modes = modes[size:] {
		opcode := modes[0]
		value := binary.BigEndian.Uint32(modes[1:])
		if i, ok := characters[opcode]; ok {
			t.Cc[i] = uint8(value)
			if value == disabled {
				t.Cc[i] = 0
			}
		}
		if f, ok := flags[opcode]; ok {
			*f.field &^= f.bit
			if value != 0 {
				*f.field |= f.bit
			}
		}
	}
}
