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

// Programs gives machines another cvlab. A *message.Error says why something cannot be done; other errors mean that a machine did
// not answer.
type Programs interface {
	// Take takes a program, tries it on this machine, and keeps it here if it is good and wanted.
	Take(ctx context.Context, content io.Reader, keep bool) (api.Program, error)
	// Of says what a machine runs, and what became of its last upgrade.
	Of(ctx context.Context, node string) (api.ProgramOf, error)
	// Prepare has a machine get a program from the one that has it, and try it.
	Prepare(ctx context.Context, node string, p api.Program) (api.ProgramOf, error)
	// Replace has a machine go over to a program that was prepared. It returns before the node ends; Of tells how it went.
	Replace(ctx context.Context, node string, p api.Program) (api.ProgramOf, error)
}

const (
	MaxProgram = 1 << 30 // bytes
)

// programError gives what Programs has refused as an answer.
func (s *Handlers) programError(r *http.Request, err error) error {
	if no, ok := errors.AsType[*message.Error](err); ok {
		return api.NewError(http.StatusUnprocessableEntity, no.Said())
	}
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return err
	}
	// Whoever waits for a machine asks again and again while it starts.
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
	p, err := s.Programs.Take(r.Context(), &handler.PatientReader{Body: r.Body, Control: control}, !handler.Flag(r, "dry_run"))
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

// ReplaceProgram has a machine try a program, and go over to it. A repeat of what is done or under way changes nothing.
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
	same := of.SHA256 == step.Program.SHA256 || of.Upgrade != nil && of.Upgrade.State == api.UpgradeBegun && of.Upgrade.SHA256 == step.Program.SHA256
	if !step.Replace || same {
		return handler.Answer(w, http.StatusOK, of)
	}
	if of.Obstacle != "" || of.Prepared == nil {
		return api.NewError(http.StatusConflict, message.Plain(of.Obstacle))
	}
	// A state that does not know upgrades yet has no line of them.
	told := &fsm.Upgrade{Version: of.Prepared.Version, Nodes: []string{n.ID}}
	if _, err := fsm.Fit(told, s.Cluster.State().View().Version()); err == nil {
		if _, err := s.Commit(w, r, told); err != nil {
			return err
		}
	}
	if of, err = s.Programs.Replace(r.Context(), n.ID, step.Program); err != nil {
		return s.programError(r, err)
	}
	return handler.Answer(w, http.StatusOK, of)
}
