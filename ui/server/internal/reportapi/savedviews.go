package reportapi

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

func savedView(who handler.Caller, x *fsm.SavedView) api.SavedView {
	return api.SavedView{
		ID: x.ID, Name: x.Name, Address: strings.TrimSuffix(x.Page+"?"+x.Query, "?"), Project: x.Project,
		Author: x.Author, Revision: x.Revision, EditedAt: x.EditedAt, MayEdit: manages(who, x.Authored),
	}
}

func (s *Handlers) ListViews(w http.ResponseWriter, r *http.Request) error {
	out := api.SavedViewsAnswer{Views: []api.SavedView{}}
	project := r.URL.Query().Get("project")
	for x := range s.View(r).SavedViews() {
		if project == "" || x.Project == project {
			out.Views = append(out.Views, savedView(handler.CallerOf(r), x))
		}
	}
	slices.SortStableFunc(out.Views, func(a, b api.SavedView) int { return cmp.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)) })
	return handler.Answer(w, http.StatusOK, out)
}

func (s *Handlers) AddView(w http.ResponseWriter, r *http.Request) error {
	return s.saveView(w, r, &fsm.SavedView{}, http.StatusCreated)
}

func (s *Handlers) PatchView(w http.ResponseWriter, r *http.Request) error {
	old := s.View(r).SavedView(pathNumber(r))
	if old == nil {
		return noView(pathNumber(r))
	}
	return s.saveView(w, r, old, http.StatusOK)
}

func noView(id uint64) error {
	return api.NewError(http.StatusNotFound, message.New("report.view_not_found", "view", id))
}

func (s *Handlers) saveView(w http.ResponseWriter, r *http.Request, old *fsm.SavedView, status int) error {
	var q api.SavedViewRequest
	if err := handler.ReadBody(r, &q, false); err != nil {
		return err
	}
	who := handler.CallerOf(r)
	c := &fsm.SaveView{
		ID: old.ID, Name: cmp.Or(strings.TrimSpace(*handler.NFC(&q.Name)), old.Name), Page: old.Page, Query: old.Query, Project: old.Project,
		Seen: q.Revision, Admin: who.Role.Allows(fsm.Admin),
	}
	if err := handler.CheckText("name", c.Name, api.MaxName); err != nil {
		return err
	}
	if q.Address != "" || old.ID == 0 {
		if err := setViewAddress(c, s.View(r), q.Address); err != nil {
			return err
		}
	}
	res, err := s.commitAuthored(w, r, c)
	if err != nil {
		return err
	}
	saved := s.View(r).SavedView(res.Saved)
	if saved == nil { // a repeated request; the view was since deleted
		return noView(res.Saved)
	}
	return handler.Answer(w, status, savedView(who, saved))
}

// setViewAddress parses the URL of a page that lists experiments, and determines the project that
// it refers to.
func setViewAddress(c *fsm.SaveView, v fsm.View, address string) error {
	invalid := api.NewError(http.StatusUnprocessableEntity, message.New("report.view_page_invalid"))
	u, err := url.Parse(strings.TrimSpace(address))
	if err != nil {
		return invalid
	}
	c.Page = u.Path
	c.Query = u.RawQuery
	c.Project = u.Query().Get("project")
	if project, is := strings.CutPrefix(u.Path, "/projects/"); is && project != "" {
		c.Project = *handler.NFC(&project)
		c.Page = "/projects/" + url.PathEscape(c.Project)
		return nil
	}
	if u.Path != "/queue" {
		return invalid
	}
	// A search that names a private project would reveal its name to all users.
	for p := range v.PrivateProjects() {
		for _, values := range u.Query() {
			if search := strings.ToLower(strings.ReplaceAll(values[0], `"`, "")); strings.Contains(search+" ", "project:"+strings.ToLower(p.Name)+" ") {
				c.Project = p.Name
			}
		}
	}
	return nil
}

func (s *Handlers) DeleteView(w http.ResponseWriter, r *http.Request) error {
	if _, err := s.Commit(w, r, &fsm.DeleteView{ID: pathNumber(r), Admin: handler.CallerOf(r).Role.Allows(fsm.Admin)}); err != nil {
		return err
	}
	return handler.Done(w, message.New("report.view_removed", "view", pathNumber(r)))
}
