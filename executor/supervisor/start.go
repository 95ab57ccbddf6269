package supervisor

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// ErrNoConfirmation is returned when a supervisor ended before it said how the start went.
var ErrNoConfirmation = errors.New("supervisor ended without a word")

// Warm is a supervisor that was started before there is anything to stand over: a program of this size takes longer to start than
// all the rest of a launch. For the same reason it may take one attempt after the other. Between attempts it ends when this process does.
type Warm struct {
	nonce   string
	process *os.Process
	line    *os.File      // to its attempt, and back how the start went
	said    *bufio.Reader // of line
	// confirmed gets whether Confirm has heard how the start went.
	confirmed chan bool
}

// StandBy starts one. argv is the program with its first arguments. The nonce is that of the attempt it will get; dirs is the directory of
// attempts, whose name it needs room for.
func StandBy(argv []string, nonce, dirs string) (*Warm, error) {
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return nil, fmt.Errorf("start supervisor: %w", err)
	}
	defer null.Close()
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("start supervisor: %w", err)
	}
	theirs := os.NewFile(uintptr(pair[1]), "supervisor")
	defer theirs.Close()
	_ = unix.SetNonblock(pair[0], true) // it cannot fail; so that Confirm can be called off
	ours := os.NewFile(uintptr(pair[0]), "supervisor")
	p, err := os.StartProcess(argv[0], append(argv[:len(argv):len(argv)], placeholder(dirs)), &os.ProcAttr{
		Dir: "/", Env: Environ(nonce), Files: []*os.File{null, null, null, theirs},
		Sys: &syscall.SysProcAttr{Setsid: true},
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start supervisor: %w", err), ours.Close())
	}
	return &Warm{nonce: nonce, process: p, line: ours, said: bufio.NewReaderSize(ours, maxRequest), confirmed: make(chan bool, 1)}, nil
}

// Nonce is what the record of its attempt must have.
func (s *Warm) Nonce() string { return s.nonce }

// End ends one that stands over nothing, and waits for that.
func (s *Warm) End() error {
	_ = s.process.Kill() // somebody else may have done it
	err := s.line.Close()
	if _, waitErr := s.process.Wait(); waitErr != nil {
		err = errors.Join(err, waitErr)
	}
	if err != nil {
		return fmt.Errorf("end a warm supervisor: %w", err)
	}
	return nil
}

// Launch says what a supervisor is to stand over.
type Launch struct {
	Dir string
	// Locked is Dir as Lock gave it; the caller closes it. The lock is the supervisor's from then on.
	Locked *os.File
	// LeaseStart is when the lease counts from, if the cluster has confirmed the attempt since its record was made.
	LeaseStart time.Duration
}

// Start has it stand over an attempt. It does not wait, see Confirm. After an error nobody does, and it can only be ended.
func (s *Warm) Start(l Launch) error {
	text, err := json.Marshal(handover{Dir: l.Dir, LeaseStart: l.LeaseStart})
	if err != nil {
		return fmt.Errorf("start supervisor: %w", err)
	}
	err = withFD(s.line, func(fd int) error {
		return unix.Sendmsg(fd, text, unix.UnixRights(int(l.Locked.Fd())), nil, unix.MSG_NOSIGNAL)
	})
	if err != nil {
		return fmt.Errorf("start supervisor: %w", err)
	}
	return nil
}

// Handle gives a new pidfd, for Attach's uses; close it. Nil if the kernel gives none.
func (s *Warm) Handle() *os.File { return handleOf(s.process.Pid) }

// Reap takes the ended supervisor's exit status from the kernel. It waits if it has not ended.
func (s *Warm) Reap() error {
	_, err := s.process.Wait()
	if err = errors.Join(err, s.line.Close()); err != nil {
		return fmt.Errorf("reap supervisor: %w", err)
	}
	return nil
}

// Confirm waits until the supervisor has said how the start went. failed is the reason if the job could not be started,
// which is then in exit.json. An error means that nobody said anything, or that the supervisor refused.
func (s *Warm) Confirm(ctx context.Context) (failed string, err error) {
	word, rest, err := s.hear(ctx)
	if s.confirmed <- err == nil; err != nil {
		s.Dismiss()
		return "", fmt.Errorf("wait for supervisor: %w", cmp.Or(ctx.Err(), ErrNoConfirmation))
	}
	switch word {
	case "started":
		return "", nil
	case "failed":
		return rest, nil
	}
	return "", fmt.Errorf("start job: %w: %s", ErrRefused, rest)
}

// Free waits until the attempt has ended. True says that the supervisor lives on, has let go of the attempt, and may be started again. After
// false it ends by itself when the attempt does, which may be later. Call it once for each Start.
func (s *Warm) Free(ctx context.Context) bool {
	select {
	case heard := <-s.confirmed:
		if !heard {
			return false
		}
		if word, nonce, err := s.hear(ctx); err == nil && word == wordFree {
			s.nonce = nonce
			return true
		}
	case <-ctx.Done():
	}
	s.Dismiss()
	return false
}

// Dismiss tells the supervisor that no further attempt will come.
func (s *Warm) Dismiss() {
	_ = withFD(s.line, func(fd int) error { return unix.Shutdown(fd, unix.SHUT_WR) }) // it may be gone
}

// hear reads the supervisor's next line.
func (s *Warm) hear(ctx context.Context) (word, rest string, err error) {
	called := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		_ = s.line.SetReadDeadline(time.Unix(1, 0))
		close(called)
	})
	line, err := s.said.ReadSlice('\n')
	if !stop() { // the deadline must not stay for the next call
		<-called
		_ = s.line.SetReadDeadline(time.Time{})
	}
	word, rest, _ = strings.Cut(strings.TrimSpace(string(line)), " ")
	return word, rest, err
}
