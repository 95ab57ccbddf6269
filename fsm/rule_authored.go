package fsm

import (
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Authored holds the fields that reports and saved views share: authorship and visibility.
type Authored struct {
	// Project is the owning project, or "" for none. While the project is private, only its readers
	// can see the record.
	Project   string    `json:"project,omitempty"`
	Author    string    `json:"author"`
	CreatedAt time.Time `json:"created_at"`
	// Revision counts the saves, starting at 1.
	Revision uint64    `json:"revision"`
	EditedBy string    `json:"edited_by"`
	EditedAt time.Time `json:"edited_at"`
}

// maxProjectName is the maximum length in bytes of a project name in a report or saved view.
const maxProjectName = 1024

func (t *tx) newAuthored() Authored { return Authored{Author: t.by, CreatedAt: t.now} }

func (t *tx) nextRevision(a *Authored) {
	a.Revision++
	a.EditedBy = t.by
	a.EditedAt = t.now
}

// mayRead reports whether the caller may read a project. Roles belong to tokens, so the command
// specifies whether the caller is an administrator.
func (t *tx) mayRead(project string, admin bool) bool {
	return admin || t.view().Project(project).readBy(t.by)
}

// unusableProject rejects a project in which the caller cannot save anything.
func (t *tx) unusableProject(project string, admin bool) (Result, bool) {
	switch {
	case len(project) > maxProjectName:
		return refuse(Invalid, message.New("report.project_too_long", "most", maxProjectName)), true
	case !t.mayRead(project, admin):
		return refuse(Forbidden, message.New("report.project_private", "project", project)), true
	}
	return Result{}, false
}

// overwrites rejects a save that would replace a revision that the caller has not seen. A caller
// who specifies no revision may replace only their own save.
func (t *tx) overwrites(a Authored, seen uint64) (Result, bool) {
	if seen == a.Revision || (seen == 0 && a.EditedBy == t.by) {
		return Result{}, false
	}
	return refuse(Outdated, message.New("report.changed_meanwhile", "user", a.EditedBy, "revision", a.Revision)), true
}

// describeAuthored returns the audit message for a report or saved view. It uses only IDs, because
// all users can read the audit log and a title may be private.
func (t *tx) describeAuthored(c Command, r Result) message.Message {
	switch c := c.(type) {
	case *SaveReport:
		return message.New("report.audit_save", "report", r.Saved, "revision", t.reports.get(r.Saved).Revision)
	case *DeleteReport:
		if c.Undo {
			return message.New("report.audit_restore", "report", c.ID)
		}
		return message.New("report.audit_delete", "report", c.ID)
	case *SaveView:
		return message.New("report.audit_save_view", "view", r.Saved)
	case *DeleteView:
		return message.New("report.audit_delete_view", "view", c.ID)
	}
	return t.describeNotification(c, r)
}
