package terminal

import (
	"context"
	"io"
	"net"
	"sync"

	"github.com/coder/websocket"
)

// SSHProtocol is the WebSocket subprotocol for a connection to the SSH server inside a run. Binary
// messages carry the bytes of the connection, which SSH never half-closes.
const SSHProtocol = "cvlab.ssh.1"

// Tunnel returns the connection that a WebSocket with SSHProtocol carries. It stays open until
// either side closes it.
func Tunnel(ws *websocket.Conn) net.Conn {
	return websocket.NetConn(context.Background(), ws, websocket.MessageBinary)
}

// Relay copies data between a user's tunnel and a session until either ends or ctx is done. It
// closes both.
func Relay(ctx context.Context, user *websocket.Conn, session net.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	tunnel := websocket.NetConn(ctx, user, websocket.MessageBinary)
	var copying sync.WaitGroup
	// Errors are left to the SSH peers, which both notice a broken connection.
	copying.Go(func() { _, _ = io.Copy(session, tunnel); cancel() })
	copying.Go(func() { _, _ = io.Copy(tunnel, session); cancel() })
	<-ctx.Done()
	_ = user.CloseNow()
	_ = session.Close()
	copying.Wait()
}
