package attach

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/coder/websocket"
	"golang.org/x/crypto/ssh"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/sshclient"
	"github.com/deveronica/cvlab/executor/terminal"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

const (
	// keepAlive is the interval of the empty messages that keep proxies from closing a quiet shell.
	keepAlive = 30 * time.Second
	// maxPaste limits one message of keyboard input.
	maxPaste = 1 << 20
)

// Shell starts a shell inside the run for a browser, which has no SSH client. It uses the messages
// of package terminal, but cannot be resumed: the shell hangs up when the WebSocket closes.
func (s *Handlers) Shell(w http.ResponseWriter, r *http.Request) error {
	rows, err := handler.BoundedInt(r.URL.Query(), terminal.RowsParameter, 0, 0, math.MaxUint16)
	if err != nil {
		return err
	}
	columns, err := handler.BoundedInt(r.URL.Query(), terminal.ColumnsParameter, 0, 0, math.MaxUint16)
	if err != nil {
		return err
	}
	return s.upgrade(w, r, fsm.RecordAccess{Via: fsm.ViaShell}, terminal.Protocol, func(ctx context.Context, ws *websocket.Conn, conn net.Conn) {
		if err := runShell(ctx, ws, conn, cmp.Or(rows, 24), cmp.Or(columns, 80)); err != nil {
			s.Log.DebugContext(ctx, "shell was interrupted", "error", err)
		}
	})
}

// runShell connects ws to a new shell until the shell exits, and closes ws.
func runShell(ctx context.Context, ws *websocket.Conn, conn net.Conn, rows, columns int) error {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	defer func() { _ = ws.CloseNow() }()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	tasks.Go(func() { <-ctx.Done(); _ = conn.Close() })

	client, err := sshclient.New(ctx, conn)
	if err != nil {
		return err
	}
	shell, err := client.NewSession()
	if rejection, ok := errors.AsType[*ssh.OpenChannelError](err); ok {
		if err := terminal.Send(ctx, ws, websocket.MessageBinary, []byte(rejection.Message+"\r\n")); err != nil {
			return err
		}
		return sendExit(ctx, ws, cannotExecute)
	}
	if err != nil {
		return fmt.Errorf("open an SSH session: %w", err)
	}
	out := screen(func(p []byte) error {
		err := terminal.Send(ctx, ws, websocket.MessageBinary, p)
		if err != nil {
			cancel()
		}
		return err
	})
	shell.Stdout, shell.Stderr = out, out
	keys, err := shell.StdinPipe()
	if err == nil {
		err = shell.RequestPty("xterm-256color", rows, columns, nil)
	}
	if err == nil {
		err = shell.Shell()
	}
	if err != nil {
		return fmt.Errorf("start a shell: %w", err)
	}
	tasks.Go(func() { forwardInput(ctx, ws, shell, keys); cancel() })
	tasks.Go(func() {
		for backoff.Sleep(ctx, keepAlive) == nil {
			_ = out(nil) // a failure cancels ctx
		}
	})
	code, err := sshclient.ExitCode(shell.Wait())
	if err != nil {
		return err
	}
	return sendExit(ctx, ws, code)
}

// sendExit sends an exit code and closes ws.
func sendExit(ctx context.Context, ws *websocket.Conn, code int) error {
	if err := terminal.Say(ctx, ws, terminal.Notice{Exit: &terminal.Exit{Code: code}}); err != nil {
		return err
	}
	return ws.Close(websocket.StatusNormalClosure, "")
}

// forwardInput passes keys and size changes to a shell until ws is closed. It ignores errors of the
// shell, whose exit code may still have to be sent.
func forwardInput(ctx context.Context, ws *websocket.Conn, shell *ssh.Session, keys io.Writer) {
	ws.SetReadLimit(maxPaste)
	for {
		kind, data, err := ws.Read(ctx)
		var c terminal.Control
		switch {
		case err != nil:
			return
		case kind == websocket.MessageBinary:
			_, _ = keys.Write(data)
		case json.Unmarshal(data, &c) == nil && c.Rows > 0 && c.Columns > 0:
			_ = shell.WindowChange(int(c.Rows), int(c.Columns))
		}
	}
}

// screen is a writer that sends each write as one message.
type screen func([]byte) error

// Write implements io.Writer.
func (send screen) Write(p []byte) (int, error) {
	if err := send(p); err != nil {
		return 0, err
	}
	return len(p), nil
}
