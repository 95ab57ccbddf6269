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

// attemptLog is the output of an attempt, or a file that its trainings print to.
type attemptLog struct {
	*fsm.Attempt
	file string // "" for the output
}

// logOf returns a log of one rank of an attempt, or nil if a is nil.
func logOf(a *fsm.Attempt, rank int, file string) *attemptLog {
	if a == nil {
		return nil
	}
	return &attemptLog{a.ByRank(rank), file}
}

// output returns a part of a log.
func (s *Logs) output(ctx context.Context, a *attemptLog, part runs.Part) (runs.Chunk, error) {
	if a.file != "" {
		return s.files(ctx).Log(ctx, a.Attempt, a.file, part)
	}
	return s.files(ctx).Output(ctx, runs.Of(a.Attempt), part)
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
	if errors.Is(err, runaccess.ErrNoCode) {
		return handler.Unavailable(message.New("api.code_unavailable"))
	}
	if errors.Is(err, runaccess.ErrSealed) {
		return handler.Unavailable(message.New("api.mask_unavailable"))
	}
	return nil
}
