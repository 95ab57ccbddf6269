package session

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"
)

// noticeTime is how long a client has to receive the notice that the run has ended.
const noticeTime = 250 * time.Millisecond

// server is the SSH server of one connection.
type server struct {
	children *children
	activity *activity
	env      environment
	failure  string // if set, the reason for rejecting all requests

	conn   *ssh.ServerConn
	ended  chan struct{}   // closed when the run has ended, just before the connection is closed
	closed <-chan struct{} // closed when the connection has ended
	work   sync.WaitGroup
	// listeners holds the remote forwards by the address that the client knows. Only the goroutine
	// that handles global requests uses it.
	listeners map[string][]net.Listener

	agentOnce sync.Once
	agentPath string // "" if the agent socket could not be created
}

// failed returns the failure as an error.
func (s *server) failed() error {
	if s.failure == "" {
		return nil
	}
	return errors.New(s.failure)
}

// run serves conn until the client disconnects, or until shortly after ending is done.
func (s *server) run(ending context.Context, conn net.Conn, seed []byte) error {
	config, err := serverConfig(seed)
	if err != nil {
		return err
	}
	s.ended = make(chan struct{})
	s.listeners = map[string][]net.Listener{}
	defer afterEnd(ending, EndDelay, func() { close(s.ended) })()
	defer afterEnd(ending, EndDelay+noticeTime, func() { _ = conn.Close() })()
	sshConn, channels, requests, err := ssh.NewServerConn(conn, config)
	if errors.Is(err, io.EOF) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("SSH handshake: %w", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	s.conn = sshConn
	s.closed = ctx.Done()
	s.work.Go(func() { s.handleGlobal(ctx, requests) })
	for request := range channels {
		s.work.Go(func() { s.open(ctx, request) })
	}
	cancel()
	s.work.Wait()
	return nil
}

// serverConfig accepts every client. Some clients never try the method "none", so the other methods
// succeed too.
func serverConfig(seed []byte) (*ssh.ServerConfig, error) {
	if len(seed) != ed25519.SeedSize {
		return nil, errors.New("no host key: sessions are started by a supervisor, not by hand")
	}
	key, err := ssh.NewSignerFromKey(ed25519.NewKeyFromSeed(seed))
	if err != nil {
		return nil, fmt.Errorf("create the host key: %w", err)
	}
	config := &ssh.ServerConfig{
		ServerVersion:     "SSH-2.0-cvlab",
		NoClientAuth:      true,
		PasswordCallback:  func(ssh.ConnMetadata, []byte) (*ssh.Permissions, error) { return nil, nil },
		PublicKeyCallback: func(ssh.ConnMetadata, ssh.PublicKey) (*ssh.Permissions, error) { return nil, nil },
	}
	config.AddHostKey(key)
	return config, nil
}

// open serves a channel that the client requests. ctx ends with the connection.
func (s *server) open(ctx context.Context, request ssh.NewChannel) {
	// A reply fails only if the connection is closed, which ends the server anyway.
	switch kind := request.ChannelType(); {
	case s.failure != "":
		_ = request.Reject(ssh.ConnectionFailed, s.failure)
	case kind == "session":
		if ch, requests, err := request.Accept(); err == nil {
			(&channel{server: s, Channel: ch, env: s.env}).serve(ctx, requests)
		}
	case kind == directTCP, kind == directUnix:
		s.forwardLocal(ctx, request)
	default:
		_ = request.Reject(ssh.UnknownChannelType, "cvlab does not support channels of type "+kind)
	}
}
