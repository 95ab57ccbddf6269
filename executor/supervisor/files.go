package supervisor

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
)

// Names of the files in an attempt's directory.
const (
	RecordFile    = "attempt.json"
	ExitFile      = "exit.json"
	LifeFile      = "pid.json"
	LogFile       = "out.log"
	TimesFile     = "out.times"
	SocketFile    = "ctl.sock"
	TerminalFile  = "terminal.sock"
	OwnLogFile    = "supervisor.log"
	TombstoneFile = "tombstone"
)

// ErrLocked is returned when somebody stands over the attempt already.
var ErrLocked = errors.New("this attempt already has a supervisor")

// Create makes the directory of an attempt, complete and synced, or leaves nothing under its name. It is built under a
// name that starts with a dot and renamed at the end, so that a crash leaves rubbish that everybody can tell from a
// record.
func Create(dir string, rec Record) error {
	data, err := EncodeRecord(rec)
	if err != nil {
		return err
	}
	parent, name := filepath.Split(filepath.Clean(dir))
	tmp := filepath.Join(parent, ".prepare-"+name)
	if err := os.RemoveAll(tmp); err != nil {
		return fmt.Errorf("create attempt directory: %w", err)
	}
	if err := fill(tmp, data); err != nil {
		return errors.Join(fmt.Errorf("create attempt directory: %w", err), os.RemoveAll(tmp))
	}
	if _, err := os.Lstat(dir); !errors.Is(err, fs.ErrNotExist) {
		return errors.Join(fmt.Errorf("create attempt directory: %w", fs.ErrExist), os.RemoveAll(tmp))
	}
	if err := os.Rename(tmp, dir); err != nil {
		return errors.Join(fmt.Errorf("create attempt directory: %w", err), os.RemoveAll(tmp))
	}
	return atomicfile.SyncDir(parent)
}

// fill creates the files of an attempt. It syncs the record, and the directory, which makes the
// names of attempt.json and exit.json durable. The blank blocks only reserve space: pid.json
// matters only within this boot, and exit.json is synced when the attempt ends.
func fill(dir string, record []byte) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	for _, name := range []string{ExitFile, LifeFile} {
		if err := writeFile(filepath.Join(dir, name), blankBlock(), false); err != nil {
			return err
		}
	}
	if err := writeFile(filepath.Join(dir, RecordFile), record, true); err != nil {
		return err
	}
	return atomicfile.SyncDir(dir)
}

// writeFile makes a file that is not there.
func writeFile(path string, data []byte, sync bool) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if _, err = f.Write(data); err == nil && sync {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// ReadRecord reads attempt.json of the directory.
func ReadRecord(dir string) (Record, error) { return read(dir, RecordFile, maxRecord, DecodeRecord) }

// ReadExit reads exit.json of the directory: ErrBlank before the end.
func ReadExit(dir string) (Exit, error) { return read(dir, ExitFile, BlockSize, DecodeExit) }

// ExitNeverStored says whether exit.json is missing, empty or all zeros. A power cut leaves it so if the blank one had not reached the disk.
func ExitNeverStored(dir string) bool {
	data, err := readLimited(filepath.Join(dir, ExitFile), BlockSize)
	return errors.Is(err, fs.ErrNotExist) || err == nil && len(bytes.Trim(data, "\x00")) == 0
}

// ReadLife reads pid.json of the directory: ErrBlank before the launch.
func ReadLife(dir string) (Life, error) { return read(dir, LifeFile, BlockSize, DecodeLife) }

func read[T any](dir, name string, limit int64, decode func([]byte) (T, error)) (record T, err error) {
	data, err := readLimited(filepath.Join(dir, name), limit)
	if err != nil {
		return record, fmt.Errorf("read record of an attempt: %w", err)
	}
	return decode(data)
}

// OpenRegular opens a file of an attempt's directory. A job with the node's account may have put something else there: no link is followed, and
// no pipe waited for.
func OpenRegular(path string, flag int) (*os.File, error) {
	f, err := os.OpenFile(path, flag|unix.O_NONBLOCK|unix.O_NOFOLLOW, 0o600)
	if err != nil {
		return nil, err
	}
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil, errors.Join(fmt.Errorf("%w: %s is not a regular file", ErrDamaged, path), err, f.Close())
	}
	return f, nil
}

// readLimited reads a regular file of at most limit bytes.
func readLimited(path string, limit int64) ([]byte, error) {
	f, err := OpenRegular(path, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size() > limit {
		return nil, fmt.Errorf("%w: more than %d bytes", ErrDamaged, limit)
	}
	data := bytes.NewBuffer(make([]byte, 0, info.Size()+bytes.MinRead)) // with room for all, it takes one read
	_, err = data.ReadFrom(io.LimitReader(f, limit+1))
	return data.Bytes(), err
}

// WriteExit writes exit.json in place and syncs it. Only the supervisor calls it while it lives; afterwards the daemon
// may, to put down that the supervisor was lost.
func WriteExit(dir string, e Exit) error {
	f, err := OpenRegular(filepath.Join(dir, ExitFile), os.O_WRONLY|os.O_CREATE)
	if err != nil {
		return fmt.Errorf("write exit record: %w", err)
	}
	return errors.Join(writeExit(f, e), f.Close())
}

func writeExit(f *os.File, e Exit) error {
	data, err := EncodeExit(e)
	if err != nil {
		return err
	}
	if err := writeBlock(f, data); err != nil {
		return fmt.Errorf("write exit record: %w", err)
	}
	if err := f.Sync(); err != nil {
		return fmt.Errorf("write exit record: %w", err)
	}
	return nil
}

func writeBlock(f *os.File, data []byte) error {
	_, err := f.WriteAt(data, 0)
	return err
}

// Bury writes the tombstone: from now on, and after any crash, this attempt cannot be launched.
func Bury(dir string) error {
	f, err := os.OpenFile(filepath.Join(dir, TombstoneFile), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err == nil {
		err = errors.Join(f.Sync(), f.Close())
	} else if errors.Is(err, fs.ErrExist) { // the name is all that counts, and it may be that of a link
		err = nil
	}
	if err != nil {
		return fmt.Errorf("write tombstone: %w", err)
	}
	return atomicfile.SyncDir(dir)
}

// Buried says whether the attempt has a tombstone.
func Buried(dir string) bool {
	return fsutil.Lexists(filepath.Join(dir, TombstoneFile))
}

// Lock locks the attempt's directory and returns it open. The lock lasts until the last copy of this descriptor is
// closed, in whatever process, so handing it to a child hands over the lock without a gap. ErrLocked if it is held.
func Lock(dir string) (*os.File, error) { return lock(dir, unix.LOCK_EX) }

// Alive says whether somebody holds the lock: a supervisor stands over this attempt.
func Alive(dir string) (bool, error) {
	f, err := lock(dir, unix.LOCK_SH) // shared, so that two who only ask do not see each other
	if errors.Is(err, ErrLocked) {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	return false, f.Close()
}

func lock(dir string, how int) (*os.File, error) {
	f, err := os.OpenFile(dir, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return nil, fmt.Errorf("lock attempt: %w", err)
	}
	err = unix.Flock(int(f.Fd()), how|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		err = ErrLocked
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("lock attempt: %w", err), f.Close())
	}
	return f, nil
}
