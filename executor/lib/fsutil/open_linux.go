package fsutil

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"syscall"
)

// ReadHead returns at most limit bytes of a regular file, which it opens with the additional flags.
// It does not block on a pipe.
func ReadHead(name string, flags int, limit int64) ([]byte, error) {
	f, err := os.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK|flags, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil, errors.Join(fs.ErrInvalid, err)
	}
	return io.ReadAll(io.LimitReader(f, limit))
}

// WithFD makes a system call on a file, and keeps the file open during the call. Unlike File.Fd, it
// does not make the file blocking.
func WithFD(file syscall.Conn, call func(fd int) error) error {
	conn, err := file.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = conn.Control(func(fd uintptr) { failed = call(int(fd)) })
	return errors.Join(err, failed)
}
