package output

import (
	"context"
	"errors"
	"net/http"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/runaccess"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// access reads the files of runs with the rights of a request's caller.
type access struct {
	*handler.Base
	gate *runaccess.Gate // the only access path to the files of runs
}

// files returns the files of runs as the caller of ctx's request may read them.
func (s *access) files(ctx context.Context) runaccess.Files {
	c := handler.CallerIn(ctx)
	return s.gate.ForUser(c.User, handler.IsAdmin(s.Cluster.State().View(), c))
}

// output returns a part of an attempt's output.
func (s *Logs) output(ctx context.Context, a *fsm.Attempt, part runs.Part) (runs.Chunk, error) {
	return s.files(ctx).Output(ctx, runs.Of(a), part)
}

// Refusal returns the response for an error with which the gate denies a file or reports it as
// lost, or nil for any other error.
func Refusal(err error) error {
	if why, ok := errors.AsType[*message.Error](err); ok && errors.Is(why, runaccess.ErrDenied) {
		return api.NewError(http.StatusForbidden, why.Message)
	}
	if errors.Is(err, runs.ErrLost) {
		return api.NewError(http.StatusGone, message.Within(err))
	}
	if errors.Is(err, runaccess.ErrSealed) {
		return handler.Unavailable(message.New("api.mask_unavailable"))
	}
	return nil
}
