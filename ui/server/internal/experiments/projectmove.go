package experiments

import (
	"net/http"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/bytesize"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// prepareProjectMove checks and completes an edit that moves runs to another project. The state
// machine checks the rest, since a concurrent change of readers could invalidate it.
func (s *Handlers) prepareProjectMove(r *http.Request, c *fsm.Annotate) error {
	if c.Project == "" {
		return nil
	}
	v := s.View(r)
	c.Admin = handler.IsAdmin(v, handler.CallerOf(r))
	if err := handler.MayUse(v, c.Project); err != nil { // before an error reveals its disk usage
		return err
	}
	return fitsDiskLimit(v, c)
}

// fitsDiskLimit rejects a move that would take a project over its disk limit, which would block the
// submissions of all its users.
func fitsDiskLimit(v fsm.View, c *fsm.Annotate) error {
	target := fsm.Subject{Project: c.Project}
	limit := v.LimitsOf(target).Disk
	if limit.Most == fsm.Unlimited {
		return nil
	}
	var added uint64
	for _, id := range c.Experiments {
		if e := v.Experiment(id); e != nil && e.Project != c.Project && e.Status.Ended() {
			added += e.DiskBytes
		}
	}
	used := v.Disks()[target].Total() + added
	if added == 0 || limit.Allows(int64(used)) {
		return nil
	}
	return api.NewError(http.StatusForbidden, message.New("project.move_disk_limit",
		"project", c.Project, "used", bytesize.Short(used), "limit", bytesize.Short(uint64(limit.Most))))
}

// warnExpiring returns a warning if the retention period of a project will delete files of the runs
// that were moved there.
func warnExpiring(v fsm.View, moved []uint64, project string) []api.Problem {
	expiries := v.Expiries()
	var first time.Time
	var expiring []uint64
	for _, id := range moved {
		at, _ := expiries.Of(v.Experiment(id))
		if at.IsZero() {
			continue
		}
		if first.IsZero() || at.Before(first) {
			first = at
		}
		expiring = append(expiring, id)
	}
	if len(expiring) == 0 {
		return nil
	}
	return []api.Problem{api.NewProblem("project",
		message.New("project.move_expires", "project", project, "count", len(expiring), "date", first.Format(time.DateOnly)),
		message.New("project.move_keep", "experiment", expiring[0]))}
}
