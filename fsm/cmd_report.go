package fsm

import (
	"iter"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/deveronica/cvlab/fsm/message"
)

// Report is a Markdown page that users write for the lab. The state machine does not interpret its
// text.
type Report struct {
	ID    uint64 `json:"id"`
	Title string `json:"title"`
	Text  string `json:"text,omitempty"`
	// Shared lets every member who can read the report edit its title and text.
	Shared bool `json:"shared,omitempty"`
	Authored
	// DeletedAt is set while a deleted report can still be restored.
	DeletedAt time.Time `json:"deleted_at,omitzero"`
}

// Deleted reports whether the report is retained only so that it can be restored.
func (r *Report) Deleted() bool { return !r.DeletedAt.IsZero() }

// Limits on reports. Every machine holds all reports in memory.
const (
	// MaxReportText is in bytes.
	MaxReportText = 512 << 10
	// MaxReportTitle is in characters.
	MaxReportTitle = 200
	// ReportRestoreDays is how long a deleted report can be restored, unless its space is needed.
	ReportRestoreDays = 30

	maxReports      = 10_000
	maxReportsBytes = 64 << 20
)

// SaveReport creates or updates a report. Nil fields are left unchanged. Result.Saved is the
// report's ID.
type SaveReport struct {
	// ID is 0 for a new report.
	ID      uint64  `json:"id,omitempty"`
	Title   *string `json:"title,omitempty"`
	Text    *string `json:"text,omitempty"`
	Project *string `json:"project,omitempty"`
	Shared  *bool   `json:"shared,omitempty"`
	// Seen is the revision that the change is based on.
	Seen uint64 `json:"seen,omitempty"`
	// Admin is set if the caller is an administrator.
	Admin bool `json:"admin,omitempty"`
}

// Kind implements Command.
func (*SaveReport) Kind() string { return "save-report" }

func (c *SaveReport) apply(t *tx) Result {
	old := &Report{ID: t.meta.Reports + 1, Authored: t.newAuthored()}
	if c.ID != 0 {
		var refusal Result
		old, refusal = t.readableReport(c.ID, c.Admin)
		if old == nil {
			return refusal
		}
	}
	r := c.changed(*old)
	owns := c.Admin || old.Author == t.by
	switch {
	case old.Deleted():
		return refuse(Conflict, message.New("report.deleted", "report", r.ID))
	case !owns && !old.Shared:
		return refuse(Forbidden, message.New("report.not_yours", "report", r.ID, "user", r.Author))
	case !owns && (r.Project != old.Project || r.Shared != old.Shared):
		return refuse(Forbidden, message.New("report.author_only", "report", r.ID, "user", r.Author))
	case strings.TrimSpace(r.Title) == "" || utf8.RuneCountInString(r.Title) > MaxReportTitle:
		return refuse(Invalid, message.New("report.title_invalid", "most", MaxReportTitle))
	case len(r.Text) > MaxReportText:
		return refuse(Invalid, message.New("report.too_long", "most", MaxReportText>>10))
	}
	if refusal, is := t.unusableProject(r.Project, c.Admin); is {
		return refusal
	}
	if refusal, is := t.overwrites(old.Authored, c.Seen); is && c.ID != 0 {
		return refusal
	}
	t.nextRevision(&r.Authored)
	t.put(&r)
	if !t.makeRoomForReports() {
		return refuse(Conflict, message.New("report.too_many", "most", maxReports, "size", maxReportsBytes>>20))
	}
	t.meta.Reports = max(t.meta.Reports, r.ID)
	return Result{Code: OK, Saved: r.ID}
}

func (c *SaveReport) changed(r Report) Report {
	if c.Title != nil {
		r.Title = *c.Title
	}
	if c.Text != nil {
		r.Text = *c.Text
	}
	if c.Project != nil {
		r.Project = *c.Project
	}
	if c.Shared != nil {
		r.Shared = *c.Shared
	}
	return r
}

// readableReport returns a report that the caller may read, or else a rejection.
func (t *tx) readableReport(id uint64, admin bool) (*Report, Result) {
	switch r := t.reports.get(id); {
	case r == nil:
		return nil, refuse(NotFound, message.New("report.not_found", "report", id))
	case !t.mayRead(r.Project, admin):
		return nil, refuse(Forbidden, message.New("report.private", "report", id))
	default:
		return r, ok()
	}
}

// makeRoomForReports drops deleted reports that have expired, and then further deleted reports,
// oldest first, while the limits are exceeded. It reports whether the remainder is within the
// limits.
func (t *tx) makeRoomForReports() bool {
	var deleted []*Report
	count, size := 0, 0
	for _, r := range t.reports.all() {
		count++
		size += len(r.Text)
		if r.Deleted() {
			deleted = append(deleted, r)
		}
	}
	fits := func() bool { return count <= maxReports && size <= maxReportsBytes }
	slices.SortStableFunc(deleted, func(a, b *Report) int { return a.DeletedAt.Compare(b.DeletedAt) })
	for _, r := range deleted {
		if fits() && t.now.Sub(r.DeletedAt) <= ReportRestoreDays*24*time.Hour {
			break
		}
		t.drop(r)
		count--
		size -= len(r.Text)
	}
	return fits()
}

// DeleteReport deletes a report, or restores a deleted one.
type DeleteReport struct {
	ID    uint64 `json:"id"`
	Undo  bool   `json:"undo,omitempty"`
	Admin bool   `json:"admin,omitempty"`
}

// Kind implements Command.
func (*DeleteReport) Kind() string { return "delete-report" }

func (c *DeleteReport) apply(t *tx) Result {
	old, refusal := t.readableReport(c.ID, c.Admin)
	switch {
	case old == nil:
		return refusal
	case !c.Admin && old.Author != t.by:
		return refuse(Forbidden, message.New("report.author_only", "report", c.ID, "user", old.Author))
	case c.Undo && !old.Deleted():
		return refuse(Conflict, message.New("report.not_deleted", "report", c.ID))
	case !c.Undo && old.Deleted():
		return refuse(Conflict, message.New("report.deleted", "report", c.ID))
	}
	r := *old
	r.DeletedAt = t.now
	if c.Undo {
		r.DeletedAt = time.Time{}
	}
	t.put(&r)
	t.makeRoomForReports() // nothing has grown, so this drops only expired reports
	return ok()
}

// Report returns a report by ID, even a deleted one. It returns nil if the report does not exist or
// is hidden.
func (v View) Report(id uint64) *Report {
	if v.HidesReport(id) {
		return nil
	}
	return v.reports.get(id)
}

// HidesReport reports whether a report belongs to a project that this view may not read.
func (v View) HidesReport(id uint64) bool {
	r := v.reports.get(id)
	return r != nil && v.HidesProject(r.Project)
}

// Reports iterates over the visible reports in ID order, including deleted ones.
func (v View) Reports() iter.Seq[*Report] {
	return func(yield func(*Report) bool) {
		for _, r := range v.reports.all() {
			if !v.HidesProject(r.Project) && !yield(r) {
				return
			}
		}
	}
}
