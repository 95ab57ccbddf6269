package handler

import (
	"net/http"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// View returns the state as the caller may read it. All data about runs and projects in a response
// comes from this view.
func (s *Base) View(r *http.Request) fsm.View {
	v := s.Cluster.State().View()
	c := CallerOf(r)
	if IsAdmin(v, c) {
		return v
	}
	return v.For(c.User)
}

// IsAdmin reports whether the caller is currently an administrator. The role may change during a
// stream.
func IsAdmin(v fsm.View, c Caller) bool {
	admin := c.Role.Allows(fsm.Admin)
	if admin && c.Access != nil {
		if now := v.AccessByID(c.Access.ID); now != nil {
			admin = now.Role.Allows(fsm.Admin)
		}
	}
	return admin
}

// Readable returns an experiment if the caller may read its content. Output, files and curves are
// not in the state, so the view alone does not hide them.
func Readable(v fsm.View, id uint64) (*fsm.Experiment, error) {
	switch e := v.Experiment(id); {
	case e == nil:
		return nil, NoExperiment(id)
	case e.Hidden:
		return nil, api.NewError(http.StatusForbidden, message.New("api.run_private", "experiment", id, "user", e.User), message.New("api.ask_to_read"))
	default:
		return e, nil
	}
}

// MayUse rejects a project that the caller may not read.
func MayUse(v fsm.View, project string) error {
	if v.HidesProject(project) {
		return api.NewError(http.StatusForbidden, message.New("api.project_private", "project", project), message.New("api.ask_to_read"))
	}
	return nil
}

// mayPropose prevents users from changing projects that they may not read, and from running
// experiments there, because a run gets the project's secrets.
func mayPropose(v fsm.View, c fsm.Command) error {
	var started []uint64
	switch c := c.(type) {
	case *fsm.Submit:
		return MayUse(v, c.Spec.ProjectName())
	case *fsm.SetProject:
		return MayUse(v, c.Name)
	case *fsm.Annotate:
		return MayUse(v, c.Project)
	case *fsm.Subscribe:
		return MayUse(v, c.Subscription.Project)
	case *fsm.Retry:
		started = c.Experiments
	case *fsm.Release:
		started = c.Experiments
	}
	for _, id := range started {
		if e := v.Experiment(id); e != nil {
			if err := MayUse(v, e.Project); err != nil {
				return err
			}
		}
	}
	return nil
}
