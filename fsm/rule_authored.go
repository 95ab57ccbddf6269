package fsm

import (
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// VersionOfReports is from when on reports and views are saved for the lab.
const VersionOfReports = 8

// Authored is what reports and saved views have in common: who wrote them, and who may read them.
type Authored struct {
	// Project is the project that it belongs to, "" for none. While that is private, only its readers see it.
	Project   string    `json:"project,omitempty"`
	Author    string    `json:"author"`
	CreatedAt time.Time `json:"created_at"`
	// Revision counts the saves, from 1.
	Revision uint64    `json:"revision"`
	EditedBy string    `json:"edited_by"`
	EditedAt time.Time `json:"edited_at"`
}

// maxProjectName bounds the name of a project in a report or a view, in bytes.
const maxProjectName = 1024

func (t *tx) newAuthored() Authored { return Authored{Author: t.by, CreatedAt: t.now} }

func (t *tx) nextRevision(a *Authored) {
	a.Revision++
	a.EditedBy, a.EditedAt = t.by, t.now
}

// mayRead says whether the person who asks reads a project. Roles belong to tokens, so the command says whether that is an administrator.
func (t *tx) mayRead(project string, admin bool) bool {
	return admin || t.view().Project(project).readBy(t.by)
}

// unusableProject refuses a project in which the person who asks cannot save anything.
func (t *tx) unusableProject(project string, admin bool) (Result, bool) {
	switch {
	case len(project) > maxProjectName:
		return refuse(Invalid, message.New("report.project_too_long", "most", maxProjectName)), true
	case !t.mayRead(project, admin):
		return refuse(Forbidden, message.New("report.project_private", "project", project)), true
	}
	return Result{}, false
}

// overwrites refuses a save that would replace a revision which its sender has not seen. A sender who names no revision may replace only
// their own save.
func (t *tx) overwrites(a Authored, seen uint64) (Result, bool) {
	if seen == a.Revision || seen == 0 && a.EditedBy == t.by {
		return Result{}, false
	}
	return refuse(Outdated, message.New("report.changed_meanwhile", "user", a.EditedBy, "revision", a.Revision)), true
}

// redateAuthored is the part of a SetClock that concerns reports and views.
func (t *tx) redateAuthored(r redating, old tables) {
	for _, x := range old.reports.all() {
		report := *x
		if r.move(&report.CreatedAt, &report.EditedAt, &report.DeletedAt); r.took() {
			t.put(&report)
		}
	}
	for _, x := range old.savedViews.all() {
		view := *x
		if r.move(&view.CreatedAt, &view.EditedAt); r.took() {
			t.put(&view)
		}
	}
}

// authoredDeed names reports and views by number only: everybody reads the audit, and a title may be private.
func (t *tx) authoredDeed(c Command, r Result) message.Message {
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
	return t.notificationDeed(c, r)
}
