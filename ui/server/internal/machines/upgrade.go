package machines

import (
	"context"
	"encoding/hex"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Programs upgrades the cvlab binary on machines. A *message.Error explains why an operation is not
// possible; other errors mean that a machine did not respond.
type Programs interface {
	// Take receives a binary and tests it on this machine. It stores the binary if it works and
	// keep is set.
	Take(ctx context.Context, content io.Reader, keep bool) (api.Program, error)
	// Of returns the binary that a machine runs and the result of its last upgrade.
	Of(ctx context.Context, node string) (api.ProgramOf, error)
	// Prepare makes a machine download a binary from the machine that has it, and test it.
	Prepare(ctx context.Context, node string, p api.Program) (api.ProgramOf, error)
	// Replace makes a machine switch to a prepared binary. It returns before the node exits; Of
	// reports the result.
	Replace(ctx context.Context, node string, p api.Program) (api.ProgramOf, error)
}

const (
	MaxProgram = 1 << 30 // bytes
)

// programError converts an error from Programs to a response.
func (s *Handlers) programError(r *http.Request, err error) error {
	if no, ok := errors.AsType[*message.Error](err); ok {
		return api.NewError(http.StatusUnprocessableEntity, no.Said())
	}
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return err
	}
	// Clients poll repeatedly while a machine restarts.
	s.Log.DebugContext(r.Context(), "machine did not respond to an upgrade request", "path", r.URL.Path, "error", err)
	e := api.NewError(http.StatusServiceUnavailable, message.Plain(err.Error()))
	e.RetryAfter = 1
	return e
}

func (s *Handlers) TakeProgram(w http.ResponseWriter, r *http.Request) error {
	if s.Programs == nil {
		return api.NewError(http.StatusNotImplemented, message.New("upgrade.none"))
	}
	control := http.NewResponseController(w)
	_ = control.SetWriteDeadline(time.Now().Add(api.CodeTime))
	p, err := s.Programs.Take(r.Context(), &handler.DeadlineReader{Body: r.Body, Control: control}, !handler.Flag(r, "dry_run"))
	if err != nil {
		return s.programError(r, err)
	}
	return handler.Answer(w, http.StatusOK, p)
}

func (s *Handlers) ProgramOf(w http.ResponseWriter, r *http.Request) error {
	n, err := s.Node(r)
	if err != nil {
		return err
	}
	if s.Programs == nil {
		return api.NewError(http.StatusNotImplemented, message.New("upgrade.none"))
	}
	of, err := s.Programs.Of(r.Context(), n.ID)
	if err != nil {
		return s.programError(r, err)
	}
	return handler.Answer(w, http.StatusOK, of)
}

// ReplaceProgram makes a machine test a binary and switch to it. Repeating a completed or ongoing
// step has no effect.
func (s *Handlers) ReplaceProgram(w http.ResponseWriter, r *http.Request) error {
	n, err := s.Node(r)
	if err != nil {
		return err
	}
	var step api.ProgramStep
	if err := handler.ReadBody(r, &step, false); err != nil {
		return err
	}
	if s.Programs == nil {
		return api.NewError(http.StatusNotImplemented, message.New("upgrade.none"))
	}
	if sum, err := hex.DecodeString(step.Program.SHA256); err != nil || len(sum) != 32 || strings.ToLower(step.Program.SHA256) != step.Program.SHA256 {
		return api.NewError(http.StatusUnprocessableEntity, message.New("upgrade.gone"))
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(api.CodeTime))
	of, err := s.Programs.Prepare(r.Context(), n.ID, step.Program)
	if err != nil {
		return s.programError(r, err)
	}
	same := of.SHA256 == step.Program.SHA256 || (of.Upgrade != nil && of.Upgrade.State == api.UpgradeBegun && of.Upgrade.SHA256 == step.Program.SHA256)
	if !step.Replace || same {
		return handler.Answer(w, http.StatusOK, of)
	}
	if of.Obstacle != "" || of.Prepared == nil {
		return api.NewError(http.StatusConflict, message.Plain(of.Obstacle))
	}
	told := &fsm.Upgrade{Version: of.Prepared.Version, Nodes: []string{n.ID}}
	if _, err := s.Commit(w, r, told); err != nil {
		return err
	}
	if of, err = s.Programs.Replace(r.Context(), n.ID, step.Program); err != nil {
		return s.programError(r, err)
	}
	return handler.Answer(w, http.StatusOK, of)
}
