package runaccess

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// Lost returns the message that a file of a run is lost, or all its files if name is empty.
func Lost(v fsm.View, run runs.Ref, name string) message.Message {
	node := run.Node
	if n := v.Node(node); n != nil {
		node = n.Name
		if !n.Removed && name != "" && name != runs.Output {
			return message.New("api.lost_on_disk", "file", message.Clip(name, 200), "experiment", run.Experiment, "node", node)
		}
	}
	switch name {
	case "":
		return message.New("api.lost_run", "attempt", run.Attempt, "experiment", run.Experiment, "node", node)
	case runs.Output:
		return message.New("api.lost_output", "attempt", run.Attempt, "experiment", run.Experiment, "node", node)
	}
	return message.New("api.lost_file", "file", message.Clip(name, 200), "experiment", run.Experiment, "node", node)
}

// Outdated returns the condition that a listing is that of an old copy, or none.
func Outdated(v fsm.View, run runs.Ref, page runs.Page) api.Conditions {
	if !page.Outdated {
		return nil
	}
	node := run.Node
	if n := v.Node(node); n != nil {
		node = n.Name
	}
	text := message.New("saved.copy_of_logs", "node", node)
	if !page.CopiedAt.IsZero() {
		text = message.New("saved.copy_of", "node", node, "time", message.Time(page.CopiedAt))
	}
	return api.Conditions{api.NewCondition(api.ConditionOldFiles, api.SeverityWarning, text, message.Message{})}
}

// lossReporter is a Store whose runs.ErrLost is the cause of a *message.Error for users.
type lossReporter struct {
	Store
	view func() fsm.View
}

// explain names what is lost. Files that were deleted or never written are not lost.
func (s lossReporter) explain(err error, run runs.Ref, name string) error {
	if !errors.Is(err, runs.ErrLost) {
		return err
	}
	v := s.view()
	if a := v.Attempt(run.Token); a == nil || a.FilesDeleted || a.Parts()[0].StartedAt.IsZero() {
		return fmt.Errorf("read attempt %d: %w", run.Attempt, fs.ErrNotExist)
	}
	return (&message.Error{Message: Lost(v, run, name)}).Because(err)
}

// List implements Store.
func (s lossReporter) List(ctx context.Context, run runs.Ref, after string, limit int) (runs.Page, error) {
	page, err := s.Store.List(ctx, run, after, limit)
	return page, s.explain(err, run, "")
}

// Open implements Store.
func (s lossReporter) Open(ctx context.Context, run runs.Ref, name string) (*runs.Reader, error) {
	file, err := s.Store.Open(ctx, run, name)
	return file, s.explain(err, run, name)
}

// Follow implements Store.
func (s lossReporter) Follow(ctx context.Context, run runs.Ref, name string, part runs.Part) (runs.Chunk, error) {
	c, err := s.Store.Follow(ctx, run, name, part)
	return c, s.explain(err, run, name)
}
