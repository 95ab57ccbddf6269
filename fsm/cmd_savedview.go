package fsm

import (
	"iter"
	"strings"
	"unicode/utf8"

	"github.com/deveronica/cvlab/fsm/message"
)

// SavedView is a web UI URL with its filters, sort order and columns, saved under a name that the
// entire lab sees.
type SavedView struct {
	ID   uint64 `json:"id"`
	Name string `json:"name"`
	// Page is the URL's path, and Query is its query string without the question mark.
	Page  string `json:"page"`
	Query string `json:"query,omitempty"`
	Authored
}

// Limits on saved views.
const (
	// MaxViewName is in characters.
	MaxViewName = 60

	maxViewAddress = 16 << 10
	maxSavedViews  = 2000
)

// SaveView saves a view for the lab. Result.Saved is its ID. Names are unique per page.
type SaveView struct {
	// ID is the view to update. 0 selects the caller's own view with this name and page, or creates
	// one.
	ID      uint64 `json:"id,omitempty"`
	Name    string `json:"name"`
	Page    string `json:"page"`
	Query   string `json:"query,omitempty"`
	Project string `json:"project,omitempty"`
	// Seen and Admin are as in SaveReport.
	Seen  uint64 `json:"seen,omitempty"`
	Admin bool   `json:"admin,omitempty"`
}

// Kind implements Command.
func (*SaveView) Kind() string { return "save-view" }

func (c *SaveView) apply(t *tx) Result {
	switch {
	case strings.TrimSpace(c.Name) == "" || utf8.RuneCountInString(c.Name) > MaxViewName:
		return refuse(Invalid, message.New("report.view_name_invalid", "most", MaxViewName))
	case !strings.HasPrefix(c.Page, "/") || len(c.Page)+len(c.Query) > maxViewAddress:
		return refuse(Invalid, message.New("report.view_address_invalid", "most", maxViewAddress))
	}
	if refusal, is := t.unusableProject(c.Project, c.Admin); is {
		return refusal
	}
	id := c.ID
	count := 0
	for _, other := range t.savedViews.all() {
		count++
		switch {
		case other.Page != c.Page || other.Name != c.Name || other.ID == id || !t.mayRead(other.Project, c.Admin):
		case id == 0 && other.Author == t.by:
			id = other.ID
		default:
			return refuse(Conflict, message.New("report.view_name_taken", "name", c.Name, "user", other.Author))
		}
	}
	view := SavedView{ID: t.meta.SavedViews + 1, Authored: t.newAuthored()}
	if id != 0 {
		old, refusal := t.ownView(id, c.Admin)
		if old == nil {
			return refusal
		}
		if refusal, is := t.overwrites(old.Authored, c.Seen); is {
			return refusal
		}
		view = *old
	} else if count >= maxSavedViews {
		return refuse(Conflict, message.New("report.too_many_views", "most", maxSavedViews))
	}
	view.Name = c.Name
	view.Page = c.Page
	view.Query = c.Query
	view.Project = c.Project
	t.nextRevision(&view.Authored)
	t.put(&view)
	t.meta.SavedViews = max(t.meta.SavedViews, view.ID)
	return Result{Code: OK, Saved: view.ID}
}

// ownView returns a view that the caller may change, or else a rejection.
func (t *tx) ownView(id uint64, admin bool) (*SavedView, Result) {
	switch v := t.savedViews.get(id); {
	case v == nil || !t.mayRead(v.Project, admin):
		return nil, refuse(NotFound, message.New("report.view_not_found", "view", id))
	case !admin && v.Author != t.by:
		return nil, refuse(Forbidden, message.New("report.view_not_yours", "name", v.Name, "user", v.Author))
	default:
		return v, ok()
	}
}

// DeleteView deletes a saved view.
type DeleteView struct {
	ID    uint64 `json:"id"`
	Admin bool   `json:"admin,omitempty"`
}

// Kind implements Command.
func (*DeleteView) Kind() string { return "delete-view" }

func (c *DeleteView) apply(t *tx) Result {
	old, result := t.ownView(c.ID, c.Admin)
	if old != nil {
		t.drop(old)
	}
	return result
}

// SavedView returns a saved view by ID, or nil if it does not exist or is hidden.
func (v View) SavedView(id uint64) *SavedView {
	if s := v.savedViews.get(id); s != nil && !v.HidesProject(s.Project) {
		return s
	}
	return nil
}

// SavedViews iterates over the visible saved views in ID order.
func (v View) SavedViews() iter.Seq[*SavedView] {
	return func(yield func(*SavedView) bool) {
		for _, s := range v.savedViews.all() {
			if !v.HidesProject(s.Project) && !yield(s) {
				return
			}
		}
	}
}
