// Package pty creates and resizes pseudo-terminals.
package pty

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/fsutil"
)

// Open creates a pseudo-terminal with 24 rows and 80 columns. The master supports deadlines, and
// only its owner can open the slave.
func Open() (master, slave *os.File, err error) {
	master, err = os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, nil, err
	}
	var number int
	err = fsutil.WithFD(master, func(fd int) (err error) {
		if err = unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0); err == nil {
			number, err = unix.IoctlGetInt(fd, unix.TIOCGPTN)
		}
		return err
	})
	if err == nil {
		slave, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	}
	if err != nil {
		return nil, nil, errors.Join(err, master.Close())
	}
	if err := errors.Join(Resize(master, 24, 80), slave.Chmod(0o600)); err != nil {
		return nil, nil, errors.Join(err, master.Close(), slave.Close())
	}
	return master, slave, nil
}

// Resize sets the size of a terminal.
func Resize(master *os.File, rows, columns uint16) error {
	return fsutil.WithFD(master, func(fd int) error {
		return unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: rows, Col: columns})
	})
}

// Detach sets up a terminal at which nobody works. It is wide, does not change line endings, and
// its input is always at its end, so that a prompt fails instead of waiting.
func Detach(master *os.File) error {
	return errors.Join(Resize(master, 40, 120), fsutil.WithFD(master, func(fd int) error {
		modes, err := unix.IoctlGetTermios(fd, unix.TCGETS)
		if err != nil {
			return err
		}
		modes.Oflag &^= unix.OPOST
		modes.Lflag &^= unix.ICANON
		modes.Cc[unix.VMIN], modes.Cc[unix.VTIME] = 0, 0
		return unix.IoctlSetTermios(fd, unix.TCSETS, modes)
	}))
}

// ReadBuffered reads output that the terminal already holds. It never blocks, and ignores
// deadlines.
func ReadBuffered(master *os.File, p []byte) (n int, err error) {
	err = fsutil.WithFD(master, func(fd int) (err error) {
		n, err = unix.Read(fd, p)
		return err
	})
	return max(n, 0), err
}
