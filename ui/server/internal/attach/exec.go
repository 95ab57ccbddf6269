package attach

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/deveronica/cvlab/executor/sshclient"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// maxCommand limits the size of a command in bytes, so that it fits in one SSH packet.
const maxCommand = 128 << 10

// cannotExecute is the exit code when the server cannot get inside the run, as in a shell.
const cannotExecute = 126

// Exec runs a command inside the run and responds with its output.
func (s *Handlers) Exec(w http.ResponseWriter, r *http.Request, q api.ExecRequest) error {
	if err := checkExec(q); err != nil {
		return err
	}
	timeout := time.Duration(cmp.Or(q.Timeout, api.DefaultExecTimeout)) * time.Second
	return s.enter(w, r, fsm.RecordAccess{Rank: q.Rank, Via: fsm.ViaExec}, 0, func(ctx context.Context, conn net.Conn) {
		// Send the header now, because clients wait for it only briefly. The calls below fail only
		// if the client has disconnected, which cancels ctx.
		control := http.NewResponseController(w)
		_ = control.SetWriteDeadline(time.Now().Add(timeout + handler.WriteTime))
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusOK)
		_ = control.Flush()
		_ = json.NewEncoder(w).Encode(execute(ctx, conn, q, timeout))
	})
}

func checkExec(q api.ExecRequest) error {
	command := strings.Join(q.Command, " ")
	switch {
	case len(q.Command) == 0 || q.Command[0] == "":
		return api.NewError(http.StatusUnprocessableEntity, message.New("session.no_command"), message.New("session.command_hint"))
	case len(command) > maxCommand || strings.ContainsRune(command, 0):
		return api.NewError(http.StatusUnprocessableEntity, message.New("session.command_invalid", "limit", maxCommand), message.New("session.use_stdin"))
	case q.Timeout < 0 || q.Timeout > api.MaxExecTimeout:
		return handler.OutOfRange(http.StatusUnprocessableEntity, "timeout", 1, api.MaxExecTimeout)
	}
	return nil
}

func execute(ctx context.Context, conn net.Conn, q api.ExecRequest, timeout time.Duration) api.ExecResult {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var stdout, stderr head
	code, err := sshclient.Run(ctx, conn, q.Command, strings.NewReader(q.Stdin), &stdout, &stderr)
	if rejection, ok := errors.AsType[*ssh.OpenChannelError](err); ok {
		return api.ExecResult{ExitCode: cannotExecute, Stderr: rejection.Message + "\n"}
	}
	timedOut := errors.Is(err, context.DeadlineExceeded)
	return api.ExecResult{
		ExitCode: code, Stdout: string(stdout.data), Stderr: string(stderr.data), Truncated: stdout.truncated || stderr.truncated,
		TimedOut: timedOut, Interrupted: err != nil && !timedOut,
	}
}

// head keeps the first api.MaxExecOutput bytes that are written to it.
type head struct {
	data      []byte
	truncated bool
}

// Write implements io.Writer.
func (h *head) Write(p []byte) (int, error) {
	n := min(len(p), api.MaxExecOutput-len(h.data))
	h.data = append(h.data, p[:n]...)
	h.truncated = h.truncated || n < len(p)
	return len(p), nil
}
