package supervisor

import (
	"context"
	"errors"
	"net"
)

// sessionVar holds the attempt's mark in the environment of session processes.
const sessionVar = "CVLAB_SESSION_MARK"

// Errors of DialSession.
var (
	ErrNoSessions      = errors.New("the attempt was started by a version of cvlab without sessions")
	ErrNotAccepting    = errors.New("the attempt is frozen or stopping")
	ErrTooManySessions = errors.New("the attempt has too many open sessions")
)

// DialSession asks the supervisor of dir to start a session, and returns the connection to it.
func DialSession(ctx context.Context, dir, nonce string) (net.Conn, error) {
	return nil, ErrNoSessions
}

// InSession reports whether a process of an attempt was started through a session, rather than by
// the job.
func InSession(l Life, pid int) bool {
	mark := sessionVar + "=" + Mark(l.Nonce)
	for pid > 1 && pid != l.Supervisor.PID {
		if hasEnv(pid, mark) {
			return true
		}
		s, err := readStat(pid)
		if err != nil {
			return false
		}
		pid = s.parent
	}
	return false
}
