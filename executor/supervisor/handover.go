package supervisor

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"time"

	"golang.org/x/sys/unix"
)

// handover is what the daemon tells a warm supervisor, in one message with the locked directory. The two are always of one version.
type handover struct {
	Dir        string        `json:"dir"`
	LeaseStart time.Duration `json:"lease_start_ns"`
}

// task is what a supervisor was started for.
type task struct {
	handover
	locked *os.File // nil: it must lock Dir itself
	ready  *os.File // where the daemon waits for how the start went; nil: nowhere
}

// maxHandover is the longest path there is, and room around it.
const maxHandover = 8 << 10

// await waits on the line from the daemon until there is something to stand over. io.EOF says that there will never be.
func await(line *os.File) (task, error) {
	text, rights := make([]byte, maxHandover), make([]byte, unix.CmsgSpace(4))
	var n, nr int
	for err := error(unix.EINTR); errors.Is(err, unix.EINTR); {
		n, nr, _, _, err = unix.Recvmsg(int(line.Fd()), text, rights, unix.MSG_CMSG_CLOEXEC)
		if errors.Is(err, unix.ECONNRESET) { // the daemon has ended before it read all
			return task{}, io.EOF
		}
		if err != nil && !errors.Is(err, unix.EINTR) {
			return task{}, fmt.Errorf("wait for an attempt: %w", err)
		}
	}
	if n == 0 {
		return task{}, io.EOF
	}
	t := task{ready: line}
	if err := json.Unmarshal(text[:n], &t.handover); err != nil {
		return task{}, fmt.Errorf("wait for an attempt: %w", err)
	}
	messages, err := unix.ParseSocketControlMessage(rights[:nr])
	if err == nil && len(messages) != 1 {
		err = errors.New("no lock came with it")
	}
	if err != nil {
		return task{}, fmt.Errorf("wait for an attempt: %w", err)
	}
	fds, err := unix.ParseUnixRights(&messages[0])
	if err != nil {
		return task{}, fmt.Errorf("wait for an attempt: %w", err)
	}
	t.locked = os.NewFile(uintptr(fds[0]), t.Dir)
	return t, nil
}

// placeholder is the argument of a supervisor that stands by, as long as any that it may have to show.
func placeholder(dirs string) string {
	const word = "standing-by"
	return word + strings.Repeat(" ", max(0, len(dirs)+1+longestToken-len(word)))
}

// showDir puts the directory into the process's command line, where people and programs look for who stands over what. It takes the place
// of the last argument, which has the length of this one. It does no harm if it fails.
func showDir(dir, argument string) error {
	if len(dir) > len(argument) {
		return errors.New("there is no room for it")
	}
	text := make([]byte, len(argument)) // what is left over becomes zeros
	copy(text, dir)
	return overwrite(text, -len(text)-1)
}

// overwrite changes the memory from which the kernel shows the process's command line and environment. The arguments lie right before the
// environment, from whose start the offset counts.
func overwrite(text []byte, offset int) error {
	own, err := ownStat()
	if err != nil {
		return err
	}
	at := int64(own.environment) + int64(offset)
	if own.arguments == 0 || at < int64(own.arguments) {
		return errors.New("the arguments are not found")
	}
	memory, err := os.OpenFile("/proc/self/mem", os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = memory.WriteAt(text, at)
	return errors.Join(err, memory.Close())
}

// wordFree, followed by a new nonce, tells the daemon that the attempt has ended and that its supervisor would take another one.
const wordFree = "free"

// offerAgain makes the process look like a supervisor that was just started, and tells the daemon. With a new nonce, nothing that was meant
// for the last attempt can reach the next one.
func offerAgain(line *os.File, argument string) error {
	nonce, old := rand.Text(), os.Getenv(nonceVar)
	if len(nonce) != len(old) || os.Environ()[0] != nonceVar+"="+old {
		return errors.New("the nonce cannot be replaced")
	}
	// The last argument and the first variable are neighbours.
	if err := overwrite([]byte(argument+"\x00"+nonceVar+"="+nonce), -len(argument)-1); err != nil {
		return err
	}
	if err := os.Setenv(nonceVar, nonce); err != nil {
		return err
	}
	_, err := io.WriteString(line, wordFree+" "+nonce+"\n")
	return err
}

// ownLog has what this process says, and its stack if it ever crashes, go to the attempt's directory. A full disk must not keep a job
// from running.
func ownLog(dir string) error {
	f, err := os.OpenFile(filepath.Join(dir, OwnLogFile), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return fmt.Errorf("open own log: %w", err)
	}
	return errors.Join(unix.Dup3(int(f.Fd()), int(os.Stderr.Fd()), 0), f.Close())
}
